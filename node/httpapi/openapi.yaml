openapi: 3.0.3
info:
  title: quorate
  version: "1"
  description: |
    A distributed key-value store. Any node accepts any request and forwards it if necessary. Data requests are never redirected.

    Changes to `/v1` are additive only. Values are raw bytes and keep their Content-Type; control requests and lists use JSON.

    **Keys** are 1 to 1,024 arbitrary bytes: everything after `/{bucket}/`, percent-encoded once. Slashes need no escaping and
    paths are not cleaned, so `a//b` and `..` are keys (curl needs `--path-as-is`; browsers collapse dots). A client that cannot
    put a key in the path sends it as `?key64=` (base64url) instead; the trailing slash is then optional.

    **Precedence.** A query parameter overrides a header, which overrides the bucket's default. Unknown query parameters
    (`unknown_parameter`) and repeated ones are rejected.

    **Bodies.** JSON bodies are `application/json`. A missing Content-Type and the form type that `curl -d` sends by default are
    also treated as JSON. Unknown members are rejected. Requests from a web page of another origin return 403.

    **Proxies.** Responses carry `Cache-Control: no-cache, no-transform`.
    A proxy that compresses them all the same rewrites the ETag, so that
    If-Match never holds; the 412 then says so.

    **Credentials.** A node with `--trust` serves HTTPS and requires `Authorization: Bearer SECRET` or a client certificate on every
    route except `/livez` and `/readyz`. It returns 401 without valid credentials, 403 if no rule allows the request, and 429 beyond
    a token's limits. In a batch, each key is allowed or refused on its own, unless it is atomic. A node without `--trust` ignores credentials.

    **Hosts.** To prevent DNS rebinding, a node on loopback or with `--allowed-hosts` returns 403 unless the Host is an IP
    address, localhost or an allowed name. `/livez` and `/readyz` are exempt.

    **Receipts.** `Quorate-Receipt` reports how a request was served: `n` is the number of owners, `need` the required
    acknowledgements, and `acks` the distinct stores that counted. Those are split into `owners` and `fallbacks` (other stores
    that hold a hint). `synced` counts the stores that fsynced before acknowledging. In a strong bucket, `n` is the number of
    partition members and `need` is a majority of them.

    **Strong buckets** (`mode: strong`) are linearizable per key. Writes go through the partition's primary and are acknowledged
    once a majority has synced them. The ETag is the version, `"incarnation.epoch.index"`. It increases with every write to the
    key and is never reused, so it can serve as a fencing token. For compare-and-set, use `If-Match` (one or more ETags, or
    `*` if the key must exist) or `If-None-Match: *` (the key must not exist). A failed condition returns 412 with the current
    ETag, if any. Weak ETags match nothing, and sending both headers returns 400. A retry with the same `Idempotency-Key`, within
    ten minutes of its timestamp, is not applied again and gets the original response.

    Strong reads take a `consistency` of `leader` (the default), `lease` (like `leader`, but without contacting other nodes while
    the primary holds a lease), `quorum` or `replica`, all of which are linearizable, or `stale`, which is labelled in the
    response. Strong buckets reject r, w, pw, sloppy and consistency on a write (400) and causal tokens
    (`context_invalid`); `resolve=newest` has no effect. While a partition has no active primary, requests wait until their
    deadline and then return 503 primary_unavailable (not applied).

    **Contexts.** In an eventual bucket, every response that shows a key's state, including a 404, has a `Quorate-Context` that
    covers exactly the versions seen. A write with that context replaces only those; concurrent writes remain as siblings. A write
    without a context replaces whatever its coordinating owner holds.

    **Errors** are `application/problem+json`. `outcome` gives the fate of a write: `not_applied`, `applied` or `unknown`. An
    `unknown` write may be retried with the same `Idempotency-Key` or the same `Quorate-Context`. `not_applied` speaks of this
    attempt only: after an `unknown` attempt, the write's outcome stays unknown.

    | code | status | outcome | retryable |
    |---|---|---|---|
    | invalid_argument, unknown_parameter, context_invalid, digest_mismatch | 400 | not_applied | no |
    | unauthenticated | 401 | not_applied | no |
    | permission_denied | 403 | not_applied | no |
    | key_not_found, bucket_not_found, not_found (no such route) | 404 | - | no |
    | method_not_allowed | 405 | not_applied | no |
    | siblings (reads) | 409 | - | after writing one value, or with resolve=newest |
    | conflict, sibling_limit, limit_reached, idempotency_in_flight | 409 | not_applied | after a change |
    | idempotency_expired | 409 | unknown | no |
    | precondition_failed | 412 | not_applied | after reading again |
    | value_too_large | 413 | not_applied | no |
    | key_too_long | 414 | not_applied | no |
    | unsupported_media | 415 | not_applied | no |
    | not_owner | 421 | not_applied | at the owners it names |
    | conditional_needs_strong, atomic_needs_tag, quorum_impossible, idempotency_mismatch, not_supported | 422 | not_applied | no |
    | rate_limited, hot_key_throttled | 429 | not_applied | yes |
    | internal | 500 | unknown | maybe |
    | overloaded, draining, starting, quorum_unavailable, primary_unavailable, clock_skew | 503 | not_applied | yes |
    | stale_replica | 503 | - | yes |
    | replica_failure, primary_changed | 503 | unknown | yes |
    | read_quorum_timeout | 504 | - | yes |
    | write_quorum_timeout | 504 | unknown | yes |
    | insufficient_storage | 507 | not_applied | no |

    Malformed HTTP requests, such as an invalid escape in the path or a missing Host, also return `invalid_argument`. They use
    HTTP's more specific status if there is one: 417, 431, 501 or 505.
servers:
  - url: /
security:
  - bearer: []
  - {}
tags:
  - {name: data, description: Keys and values.}
  - {name: buckets, description: Named sets of keys with one mode and its defaults.}
  - {name: tokens, description: What clients may do.}
  - {name: cluster, description: Data placement and cluster health.}
  - {name: node, description: Probes and metrics of one node.}

paths:
  /v1/kv/{bucket}/{key}:
    parameters:
      - $ref: '#/components/parameters/bucketPath'
      - $ref: '#/components/parameters/key'
      - &timeout {$ref: '#/components/parameters/timeout'}
      - &clientRing {$ref: '#/components/parameters/clientRing'}
      - &route {$ref: '#/components/parameters/route'}
      - &consistencyHeader {$ref: '#/components/parameters/consistencyHeader'}
    get: &read
      tags: [data]
      operationId: getKey
      summary: Read a value
      description: |
        Reads from r owners and merges their replies. Returns the live value, or 409 `siblings` with all values if there are
        several, regardless of If-None-Match. A key without a live value returns 404; missing replies never do. In a strong bucket
        a key has at most one value, and a failed `If-Match` returns 412.
      parameters: &readParameters
        - {$ref: '#/components/parameters/r'}
        - {$ref: '#/components/parameters/consistencyQuery'}
        - {$ref: '#/components/parameters/resolve'}
        - {$ref: '#/components/parameters/sloppy'}
        - {$ref: '#/components/parameters/readAfter'}
        - {$ref: '#/components/parameters/ifNoneMatch'}
        - {$ref: '#/components/parameters/ifMatch'}
      responses: &readResponses
        '200':
          description: The value. With `resolve=newest`, the newest sibling and a context that covers all siblings.
          headers: &readHeaders
            <<: &replyHeaders
              ETag: {$ref: '#/components/headers/ETag'}
              Quorate-Receipt: {$ref: '#/components/headers/Receipt'}
              Quorate-Context: {$ref: '#/components/headers/Context'}
              Quorate-Ring: {$ref: '#/components/headers/Ring'}
              Quorate-Epoch: {$ref: '#/components/headers/Epoch'}
              Quorate-Partition: {$ref: '#/components/headers/Partition'}
              Quorate-Served-By: {$ref: '#/components/headers/ServedBy'}
              Quorate-Request-Id: {$ref: '#/components/headers/RequestId'}
            Quorate-Siblings: {$ref: '#/components/headers/Siblings'}
            Quorate-Consistency: {$ref: '#/components/headers/Consistency'}
            Quorate-Stale: {$ref: '#/components/headers/Stale'}
            Quorate-TTL: {$ref: '#/components/headers/TTL'}
            Quorate-Hot: {$ref: '#/components/headers/Hot'}
          content: &value {application/octet-stream: {schema: {type: string, format: binary}}}
        '304':
          description: The version is one of those in If-None-Match.
          headers: *replyHeaders
        '400': &e400 {$ref: '#/components/responses/BadRequest'}
        '401': &e401 {$ref: '#/components/responses/Unauthorized'}
        '403': &e403 {$ref: '#/components/responses/Forbidden'}
        '404': &e404 {$ref: '#/components/responses/NotFound'}
        '405': &e405 {$ref: '#/components/responses/MethodNotAllowed'}
        '409':
          description: 'siblings: concurrent values. Write one value with the context to replace all of them.'
          headers: *readHeaders
          content:
            application/problem+json:
              schema:
                allOf:
                  - {$ref: '#/components/schemas/Problem'}
                  - {required: [siblings, context]}
        '412': &e412 {$ref: '#/components/responses/PreconditionFailed'}
        '414': &e414 {$ref: '#/components/responses/KeyTooLong'}
        '421': &e421 {$ref: '#/components/responses/NotOwner'}
        '422': &e422 {$ref: '#/components/responses/Unprocessable'}
        '429': &e429 {$ref: '#/components/responses/TooMany'}
        '500': &e500 {$ref: '#/components/responses/Internal'}
        '503': &e503 {$ref: '#/components/responses/Unavailable'}
        '504': &e504 {$ref: '#/components/responses/TimedOut'}
    head: {<<: *read, operationId: headKey, summary: 'Read the headers of a value, as GET would send them'}
    put: &write
      tags: [data]
      operationId: putKey
      summary: Write a value
      description: |
        With Quorate-Context, the write replaces exactly what the client saw. Without it, the write replaces what the coordinating
        owner holds, and siblings arise only from concurrent coordinators. The body is stored byte for byte; Content-Encoding and
        Content-Range are rejected. A truncated body writes nothing. In a strong bucket the write replaces the current value,
        subject to If-Match or If-None-Match.
      parameters:
        - {$ref: '#/components/parameters/w'}
        - {$ref: '#/components/parameters/pw'}
        - {$ref: '#/components/parameters/ttl'}
        - {$ref: '#/components/parameters/sloppy'}
        - {$ref: '#/components/parameters/consistencyQuery'}
        - {$ref: '#/components/parameters/context'}
        - {$ref: '#/components/parameters/idempotencyKey'}
        - {$ref: '#/components/parameters/contentDigest'}
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/ifNoneMatch'}
      requestBody:
        required: true
        description: The value, up to 1 MiB unless the node is configured otherwise (hard cap 4 MiB). Its Content-Type, up to 256 bytes, is kept; the default is application/octet-stream.
        content: *value
      responses: &writeResponses
        '201': {description: 'Created under If-None-Match: *, in a strong bucket.', headers: *replyHeaders}
        '204': {description: Written and synced as the receipt says., headers: *replyHeaders}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '409': &e409 {$ref: '#/components/responses/Conflict'}
        '412': *e412
        '413': &e413 {$ref: '#/components/responses/TooLarge'}
        '414': *e414
        '415': &e415 {$ref: '#/components/responses/UnsupportedMedia'}
        '421': *e421
        '422': *e422
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504
        '507': &e507 {$ref: '#/components/responses/NoSpace'}
    delete: &erase
      tags: [data]
      operationId: deleteKey
      summary: Delete a key
      description: |
        Idempotent. With Quorate-Context, deletes exactly what the client saw. Without it, first reads from r owners and deletes
        what they hold; if none has the key, a tombstone is written only with an Idempotency-Key or in a last-write-wins bucket.
        In a strong bucket, If-Match deletes only the given version.
      parameters:
        - {$ref: '#/components/parameters/w'}
        - {$ref: '#/components/parameters/pw'}
        - {$ref: '#/components/parameters/sloppy'}
        - {$ref: '#/components/parameters/consistencyQuery'}
        - {$ref: '#/components/parameters/context'}
        - {$ref: '#/components/parameters/idempotencyKey'}
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/ifNoneMatch'}
      responses: *writeResponses
  /v1/kv/{bucket}/:
    description: The same operations, with the key given in key64.
    parameters:
      - $ref: '#/components/parameters/bucketPath'
      - $ref: '#/components/parameters/key64'
      - *timeout
      - *clientRing
      - *route
      - *consistencyHeader
    get: {<<: *read, operationId: getKey64}
    head: {<<: *read, operationId: headKey64}
    put: {<<: *write, operationId: putKey64}
    delete: {<<: *erase, operationId: deleteKey64}
  /keys/{key}:
    description: The same as /v1/kv/default/{key}.
    parameters:
      - $ref: '#/components/parameters/key'
      - *timeout
      - *clientRing
      - *route
      - *consistencyHeader
    get: {<<: *read, operationId: getDefaultKey}
    head: {<<: *read, operationId: headDefaultKey}
    put: {<<: *write, operationId: putDefaultKey}
    delete: {<<: *erase, operationId: deleteDefaultKey}
  /keys/:
    description: The same operations, with the key given in key64.
    parameters:
      - $ref: '#/components/parameters/key64'
      - *timeout
      - *clientRing
      - *route
      - *consistencyHeader
    get: {<<: *read, operationId: getDefaultKey64}
    head: {<<: *read, operationId: headDefaultKey64}
    put: {<<: *write, operationId: putDefaultKey64}
    delete: {<<: *erase, operationId: deleteDefaultKey64}

  /v1/kv/{bucket}:
    parameters:
      - $ref: '#/components/parameters/bucketPath'
      - *timeout
      - *clientRing
    get: &list
      tags: [data]
      operationId: listKeys
      summary: List keys in order
      description: |
        Returns one ordered page across all partitions, read from one replica of each (`r: 1`). A page has either a `cursor` or,
        if it is the last, `complete`. `partial: true` means that a partition could not be read and its keys are missing from
        this page. With `Accept: application/x-ndjson` all keys are streamed, one JSON
        object per line. The last line is `{"end":true,"complete":...}`; a stream without it was truncated. A page may end early
        or be empty, as with `values=true` or among many deleted keys; continue while there is a cursor. In a strong bucket the list is `stale`: it shows what one replica of each
        partition has applied, and rows have no `hlc`.
      parameters:
        - {$ref: '#/components/parameters/prefix'}
        - {$ref: '#/components/parameters/start'}
        - {name: end, in: query, description: Only keys below this one. Empty means no limit., schema: {type: string}}
        - {name: reverse, in: query, description: The same keys in descending order., allowEmptyValue: true, schema: {type: string, enum: ['true', 'false', '']}}
        - {$ref: '#/components/parameters/limit'}
        - {$ref: '#/components/parameters/cursor'}
        - {$ref: '#/components/parameters/values'}
        - {name: Accept, in: header, schema: {type: string}}
      responses:
        '200':
          description: A page, or a stream.
          headers:
            <<: &localHeaders
              Quorate-Ring: {$ref: '#/components/headers/Ring'}
              Quorate-Served-By: {$ref: '#/components/headers/ServedBy'}
              Quorate-Request-Id: {$ref: '#/components/headers/RequestId'}
            Quorate-Consistency: {$ref: '#/components/headers/Consistency'}
          content:
            application/json: {schema: {$ref: '#/components/schemas/ListPage'}}
            application/x-ndjson: {schema: {type: array, items: {oneOf: [{$ref: '#/components/schemas/ListRow'}, {$ref: '#/components/schemas/ListEnd'}]}}}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '414': *e414
        '422': *e422
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504
    head: {<<: *list, operationId: headList}
  /v1/kv/{bucket}:get:
    parameters:
      - $ref: '#/components/parameters/bucketPath'
      - *timeout
      - *clientRing
      - *consistencyHeader
    post:
      tags: [data]
      operationId: multiGet
      summary: Read up to 1,000 keys
      description: |
        Each key is read independently. Results are in the order of `keys`, then `keys64`. The deadline covers the node's work on
        the whole request. Large responses are streamed. Keys beyond the first 32 MiB of values, and keys for which the node is
        short of memory, get status 503 `overloaded`; request them again.

        With `atomic`, the keys are read from one state, as by an atomic batch of gets.
      parameters:
        - {$ref: '#/components/parameters/r'}
        - {$ref: '#/components/parameters/consistencyQuery'}
        - {$ref: '#/components/parameters/resolve'}
        - {$ref: '#/components/parameters/sloppy'}
      requestBody:
        required: true
        content: &multiGetContent
          application/json: {schema: {$ref: '#/components/schemas/MultiGet'}}
      responses: &batchResponses
        '200':
          description: One result per key or operation.
          headers: *localHeaders
          content:
            application/json: {schema: {$ref: '#/components/schemas/BatchReply'}}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '409': *e409
        '412': *e412
        '413': *e413
        '415': *e415
        '422': *e422
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504
        '507': *e507
  /v1/kv/{bucket}:batch:
    parameters:
      - $ref: '#/components/parameters/bucketPath'
      - *timeout
      - *clientRing
      - *consistencyHeader
    post:
      tags: [data]
      operationId: batch
      summary: Up to 1,000 writes
      description: |
        Without `atomic`, each operation succeeds or fails as if it had been sent alone. Operations on the same key run in request
        order; others run in any order. The deadline covers the whole batch. An Idempotency-Key header covers every operation,
        combined with its index; `idempotency_key` overrides it for one operation. In a strong bucket, operations may have
        `if_match` or `if_none_match`.

        With `atomic`, in a strong bucket with `tags`, all operations are applied or none. There are at most 128, their keys
        differ and carry one tag (else 422 atomic_needs_tag), and they write and read at most 4 MiB of values each.
        Before the batch, its keys may hold at most 8 MiB together. `get` reads a
        key, and `check` only requires a condition. The Idempotency-Key header identifies the whole batch. A refusal is one
        problem, whose `operation` says what caused it. In the answer to a retry, a get has status 409 unless its key has a
        value that is older than the batch.
      parameters:
        - {$ref: '#/components/parameters/w'}
        - {$ref: '#/components/parameters/pw'}
        - {$ref: '#/components/parameters/sloppy'}
        - {$ref: '#/components/parameters/consistencyQuery'}
        - {$ref: '#/components/parameters/idempotencyKey'}
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/Batch'}}
      responses: *batchResponses

  /v1/expire/{bucket}/{key}:
    parameters:
      - $ref: '#/components/parameters/bucketPath'
      - $ref: '#/components/parameters/key'
      - *timeout
      - *clientRing
      - *route
    post: &expire
      tags: [data]
      operationId: expireKey
      summary: Change the time to live of a key in a strong bucket
      description: |
        Keeps the value and gives it a new expiry, or none with `ttl=0`. This is a write, so the key gets a new ETag. With If-Match
        it renews a lock, and returns 412 if the lock was lost. Without a condition, a key that has no value returns 404.
      parameters:
        - {name: ttl, in: query, required: true, description: 'The new time to live, such as 30s, or 0 for no expiry.', schema: {type: string}}
        - {$ref: '#/components/parameters/idempotencyKey'}
        - {$ref: '#/components/parameters/ifMatch'}
      responses: *writeResponses
  /v1/expire/{bucket}/:
    description: The same operation, with the key given in key64.
    parameters:
      - $ref: '#/components/parameters/bucketPath'
      - $ref: '#/components/parameters/key64'
      - *timeout
      - *clientRing
      - *route
    post: {<<: *expire, operationId: expireKey64}

  /v1/counter/{bucket}/{key}:
    parameters:
      - $ref: '#/components/parameters/bucketPath'
      - $ref: '#/components/parameters/key'
      - *timeout
      - *clientRing
      - *route
      - *consistencyHeader
    get: &counter
      tags: [data]
      operationId: readCounter
      summary: Read a counter
      description: Returns 409 conflict if the value is not a counter.
      parameters:
        - {$ref: '#/components/parameters/r'}
        - {$ref: '#/components/parameters/sloppy'}
        - {$ref: '#/components/parameters/readAfter'}
        - {$ref: '#/components/parameters/consistencyQuery'}
        - {$ref: '#/components/parameters/ifNoneMatch'}
        - {$ref: '#/components/parameters/ifMatch'}
      responses:
        '200': &counterReply
          description: The counter.
          headers: *readHeaders
          content:
            application/json: {schema: {$ref: '#/components/schemas/Counter'}}
        '304': {description: The version is one of those in If-None-Match., headers: *replyHeaders}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '409': *e409
        '412': *e412
        '414': *e414
        '421': *e421
        '422': *e422
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504
    head: {<<: *counter, operationId: headCounter}
    post: &increment
      tags: [data]
      operationId: addToCounter
      summary: Add to a counter
      description: |
        A token needs both read and write.
        A missing key counts as 0. Returns 409 conflict if the value is not a counter or would overflow 64 bits. With an
        Idempotency-Key, retries are applied at most once. In an eventual bucket, such an increment needs a majority of the key's replicas,
        and the reply has the value that the coordinating replica knows. In a strong bucket, `ttl` applies if the increment creates the
        counter; an existing one keeps its expiry.
      parameters:
        - {$ref: '#/components/parameters/ttl'}
        - {$ref: '#/components/parameters/w'}
        - {$ref: '#/components/parameters/pw'}
        - {$ref: '#/components/parameters/sloppy'}
        - {$ref: '#/components/parameters/consistencyQuery'}
        - {$ref: '#/components/parameters/idempotencyKey'}
        - {$ref: '#/components/parameters/ifMatch'}
        - {$ref: '#/components/parameters/ifNoneMatch'}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [delta]
              properties:
                delta: {type: integer, format: int64, description: May be negative.}
                stripes:
                  type: integer
                  minimum: 1
                  maximum: 64
                  description: Adds to one of this many stripes and returns only that stripe's value. Reads return the sum. A retry must name the same number.
      responses: {<<: *writeResponses, '200': *counterReply}
  /v1/counter/{bucket}/:
    description: The same operations, with the key given in key64.
    parameters:
      - $ref: '#/components/parameters/bucketPath'
      - $ref: '#/components/parameters/key64'
      - *timeout
      - *clientRing
      - *route
      - *consistencyHeader
    get: {<<: *counter, operationId: readCounter64}
    head: {<<: *counter, operationId: headCounter64}
    post: {<<: *increment, operationId: addToCounter64}
  /v1/inspect/{bucket}/{key}:
    parameters:
      - $ref: '#/components/parameters/bucketPath'
      - $ref: '#/components/parameters/key'
      - *timeout
      - *clientRing
    get: &inspect
      tags: [cluster]
      operationId: inspectKey
      summary: Show each replica's and hint holder's copy of a key
      description: Does not repair, and does not return 404 for a missing key. Has a row for each of the n owners, including unreachable ones.
      responses:
        '200':
          description: A row for each replica.
          headers: *localHeaders
          content:
            application/json: {schema: {$ref: '#/components/schemas/Inspect'}}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '414': *e414
        '422': *e422
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504
    head: {<<: *inspect, operationId: headInspect}
  /v1/inspect/{bucket}/:
    description: The same operations, with the key given in key64.
    parameters:
      - $ref: '#/components/parameters/bucketPath'
      - $ref: '#/components/parameters/key64'
      - *timeout
      - *clientRing
    get: {<<: *inspect, operationId: inspectKey64}
    head: {<<: *inspect, operationId: headInspect64}

  /v1/buckets:
    get: &buckets
      tags: [buckets]
      operationId: listBuckets
      summary: List buckets, sorted by name
      responses:
        '200':
          description: All buckets.
          headers: *localHeaders
          content:
            application/json:
              schema:
                type: object
                required: [buckets]
                properties:
                  buckets: {type: array, items: {$ref: '#/components/schemas/Bucket'}}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '429': *e429
        '503': *e503
    head: {<<: *buckets, operationId: headBuckets}
    post:
      tags: [buckets]
      operationId: createBucket
      summary: Create a bucket
      parameters: [*timeout]
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/NewBucket'}}
      responses:
        '201':
          description: Created.
          headers: {<<: *localHeaders, Location: {schema: {type: string}, required: true}}
          content: &bucketContent
            application/json: {schema: {$ref: '#/components/schemas/Bucket'}}
        '200': {description: 'It exists with the same properties; nothing changed.', headers: *localHeaders, content: *bucketContent}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '409': *e409
        '413': *e413
        '415': *e415
        '422': *e422
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504
  /v1/buckets/{bucket}:
    parameters:
      - $ref: '#/components/parameters/bucketPath'
    get: &bucket
      tags: [buckets]
      operationId: getBucket
      summary: Get a bucket
      responses:
        '200': {description: The bucket., headers: *localHeaders, content: *bucketContent}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '422': *e422
        '429': *e429
        '503': *e503
    head: {<<: *bucket, operationId: headBucket}
    patch:
      tags: [buckets]
      operationId: patchBucket
      summary: Change n, r, w, sloppy, ttl_ms or cache_ms
      description: |
        mode and conflict are fixed at creation, and n of a strong bucket follows the ring; changing them returns 422
        not_supported. A change of n returns once it is committed. The data then follows partition by partition, and `resizing`
        counts the remaining partitions. Returns 409 conflict while another bucket's n is changing, or if r or w exceeds the
        replicas that every key currently has.
      parameters: [*timeout]
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/BucketPatch'}}
      responses: &changeResponses
        '200': {description: The updated bucket., headers: *localHeaders, content: *bucketContent}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '409': *e409
        '413': *e413
        '415': *e415
        '422': *e422
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504
    delete:
      tags: [buckets]
      operationId: deleteBucket
      summary: Delete a bucket and all its keys
      description: The keys are unreachable at once. The nodes delete them from their disks in the background.
      parameters: [*timeout]
      responses:
        '204': {description: Deleted., headers: *localHeaders}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '409': *e409
        '422': *e422
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504

  /v1/tokens:
    get: &tokens
      tags: [tokens]
      operationId: listTokens
      summary: List the tokens, without their secrets
      responses:
        '200':
          description: The tokens by name, including expired ones.
          headers: *localHeaders
          content:
            application/json: {schema: {$ref: '#/components/schemas/TokenList'}}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '422': *e422
        '429': *e429
        '503': *e503
    head: {<<: *tokens, operationId: headTokens}
    post:
      tags: [tokens]
      operationId: createToken
      summary: Create a token
      description: |
        Only this response contains the secret. If it is lost, revoke the token and create it again. Returns 409 conflict if the name
        is taken, and 422 not_supported on a node without `--trust`.
      parameters: [*timeout]
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/NewToken'}}
      responses:
        '201':
          description: Created.
          headers: *localHeaders
          content:
            application/json: {schema: {$ref: '#/components/schemas/AccessToken'}}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '409': *e409
        '413': *e413
        '415': *e415
        '422': *e422
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504

  /v1/tokens/{id}:
    delete:
      tags: [tokens]
      operationId: revokeToken
      summary: Revoke a token
      description: Every node that can be reached refuses the token once this returns, also on open connections.
      parameters:
        - {name: id, in: path, required: true, description: The token's name., schema: {type: string}}
        - *timeout
      responses:
        '204': {description: Revoked., headers: *localHeaders}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '422': *e422
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504

  /v1/cluster:
    get: &cluster
      tags: [cluster]
      operationId: getCluster
      summary: Show the cluster status
      responses:
        '200':
          description: This node's view, combined with reports from all live nodes.
          headers: *localHeaders
          content:
            application/json: {schema: {$ref: '#/components/schemas/Cluster'}}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '429': *e429
        '503': *e503
    head: {<<: *cluster, operationId: headCluster}
  /v1/cluster/ring:
    parameters:
      - *clientRing
      - $ref: '#/components/parameters/ifNoneMatch'
    get: &ring
      tags: [cluster]
      operationId: getRing
      summary: Partitions, epochs, replicas and addresses
      responses:
        '200':
          description: The ring; its ETag is the ring version.
          headers: {<<: *localHeaders, ETag: {$ref: '#/components/headers/ETag'}}
          content:
            application/json: {schema: {$ref: '#/components/schemas/Ring'}}
        '304': {description: The client has this ring version., headers: *localHeaders}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '429': *e429
        '503': *e503
    head: {<<: *ring, operationId: headRing}
  /v1/cluster/locate:
    get: &locate
      tags: [cluster]
      operationId: locate
      summary: Show the nodes responsible for a key, whether or not it exists
      parameters:
        - {name: bucket, in: query, required: true, schema: {$ref: '#/components/schemas/BucketName'}}
        - {name: key, in: query, description: The key; or key64., schema: {type: string}}
        - {name: key64, in: query, schema: {type: string}}
      responses:
        '200':
          description: Owners, and fallbacks in the order in which they are asked.
          headers: *localHeaders
          content:
            application/json: {schema: {$ref: '#/components/schemas/Locate'}}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '414': *e414
        '422': *e422
        '429': *e429
        '503': *e503
    head: {<<: *locate, operationId: headLocate}
  /v1/hints:
    get: &hints
      tags: [cluster]
      operationId: hints
      summary: Show the hints held for unreachable stores
      description: Has a row for each store that has hints waiting, or that needs a full comparison because hints could not be kept.
      parameters:
        - {name: partition, in: query, description: Show only this partition., schema: {type: integer, minimum: 0}}
      responses:
        '200':
          description: Reported by the live nodes; up to a second old.
          headers: *localHeaders
          content:
            application/json: {schema: {$ref: '#/components/schemas/Hints'}}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '429': *e429
        '503': *e503
    head: {<<: *hints, operationId: headHints}
  /v1/cluster/primaries:
    post:
      tags: [cluster]
      operationId: movePrimary
      summary: Hand a partition's primary over to another of its members
      description: |
        The hand-over causes no noticeable gap: the new primary starts once it has all committed writes. GET /v1/cluster/ring
        shows when it is done. The request is idempotent.
      parameters: [*timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [partition, to]
              properties:
                partition: {type: integer, minimum: 0}
                to: {type: string, description: Node name.}
      responses:
        '202':
          description: Requested. Nothing happens if the node is already the primary.
          headers: *localHeaders
          content:
            application/json:
              schema:
                type: object
                required: [partition, from, to, epoch]
                properties:
                  partition: {type: integer}
                  from: {type: string, nullable: true}
                  to: {type: string}
                  epoch: {type: integer, description: The epoch before the move.}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '413': *e413
        '415': *e415
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504

  /v1/cluster/recover:
    post:
      tags: [cluster]
      operationId: recoverStrong
      summary: Force the recovery of strong partitions that have lost their majority
      description: |
        A last resort. The partition continues from the logs of one or two reachable members, under a new incarnation.
        Acknowledged writes may be lost, which is recorded permanently. Earlier ETags are never reused. Without apply, this
        returns a plan and changes nothing. It is refused while a majority of the members is reachable.

        If the Raft group has lost its majority, the request recovers the whole cluster: `cluster` shows what each store holds,
        and apply re-creates the group from the newest copies.
      requestBody:
        description: Without a body, returns a plan for every partition that needs recovery.
        content:
          application/json:
            schema:
              type: object
              properties:
                partitions: {type: array, items: {type: integer, minimum: 0}, description: Partitions to recover. Defaults to all that need it.}
                from: {type: array, maxItems: 2, items: {type: string}, description: Nodes whose logs are kept. Defaults to the reachable nodes with the newest logs.}
                apply: {type: boolean}
      responses:
        '200':
          description: The plan, and whether it was applied.
          headers: *localHeaders
          content:
            application/json:
              schema:
                type: object
                required: [applied, ring_version, partitions, refused]
                properties:
                  applied: {type: boolean}
                  ring_version: {type: integer}
                  partitions:
                    type: array
                    items:
                      type: object
                      required: [partition, epoch, incarnation, members, from, primary, gives_up, empty]
                      properties:
                        partition: {type: integer}
                        epoch: {type: integer, description: The strong epoch before the recovery.}
                        incarnation: {type: integer, description: That of the current epoch. The recovery gets a higher one.}
                        members:
                          type: array
                          items:
                            type: object
                            required: [node, state, answers, log]
                            properties:
                              node: {type: string}
                              state: {type: string}
                              answers: {type: boolean}
                              log:
                                type: object
                                nullable: true
                                description: The end of its log; null if not reported.
                                required: [epoch, index, commit, full]
                                properties:
                                  epoch: {type: integer}
                                  index: {type: integer}
                                  commit: {type: integer, description: The highest index it knows to be committed.}
                                  full: {type: boolean, description: False if the log is damaged and cannot be used.}
                        from: {type: array, items: {type: string}}
                        primary: {type: string}
                        gives_up: {type: array, items: {type: string}, description: Excluded members. They can rejoin only with an empty data directory.}
                        empty: {type: boolean, description: 'No member has a log, so the partition restarts without keys.'}
                  cluster:
                    type: object
                    description: Present only if the Raft group has lost its majority. `partitions` and `refused` are then empty.
                    required: [stores, possible_loss, possible_loss_strong, partitions]
                    properties:
                      refused: {type: string, description: Why it cannot be done now.}
                      stores:
                        type: array
                        items:
                          type: object
                          required: [node, store, state, ring_version, keys, bytes, log]
                          properties:
                            node: {type: string}
                            store: {type: string}
                            state: {type: string, enum: [in service, rolled back, damaged, no answer]}
                            ring_version: {type: integer, description: The newest ring version in its directory. Higher means a more recent copy.}
                            keys: {type: integer, description: Keys in eventual buckets.}
                            bytes: {type: integer}
                            log:
                              type: object
                              nullable: true
                              description: The newest position in its logs of strong partitions.
                              required: [epoch, index, commit, full]
                              properties: {epoch: {type: integer}, index: {type: integer}, commit: {type: integer}, full: {type: boolean}}
                      possible_loss: {type: array, items: {type: integer}, description: Partitions whose eventual buckets may have lost data.}
                      possible_loss_strong: {type: array, items: {type: integer}, description: Partitions whose strong buckets may have lost data.}
                      partitions: {type: integer, description: Total number of partitions.}
                  refused: &lossRefused
                    type: array
                    description: Partitions that were named but need no recovery, or that cannot be recovered as requested.
                    items:
                      type: object
                      required: [partition, reason]
                      properties: {partition: {type: integer}, reason: {type: string}}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '409': *e409
        '413': *e413
        '415': *e415
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504

  /v1/cluster/safe-to-stop:
    get: &safeToStop
      tags: [cluster]
      operationId: safeToStop
      summary: Check whether the cluster stays available if some nodes are stopped
      parameters:
        - {name: nodes, in: query, required: true, description: Comma-separated node names., schema: {type: string, minLength: 1}}
      responses:
        '200':
          description: The verdict, with any affected partitions.
          headers: *localHeaders
          content:
            application/json:
              schema:
                type: object
                required: [safe, ring_version, nodes, suffer, partitions, why, until]
                properties:
                  safe: {type: boolean}
                  ring_version: {type: integer}
                  nodes: {type: array, items: {type: string}}
                  suffer: {type: integer, description: Partitions that could not be read or written.}
                  partitions:
                    type: array
                    description: The first hundred of them.
                    items:
                      type: object
                      required: [partition, why]
                      properties: {partition: {type: integer}, why: {type: string}}
                  why: {type: array, items: {type: string}, description: Other reasons not to stop the nodes.}
                  until: {type: array, items: {type: string}, description: 'Nodes that must be fully serving first. If this is empty and safe is false, the cluster has too few nodes.'}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '429': *e429
        '503': *e503
    head: {<<: *safeToStop, operationId: headSafeToStop}
  /v1/cluster/trust:
    post:
      tags: [cluster]
      operationId: requireTrust
      summary: Stop accepting plain connections and clients without credentials
      description: |
        This cannot be undone. Returns 409, with their names, while nodes are down, still speak plain, or lack another node's
        authority or gossip key.
      parameters: [*timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema: &trustMode
              type: object
              required: [mode]
              properties:
                mode: {type: string, enum: [require]}
      responses:
        '200':
          description: The cluster requires trust.
          headers: *localHeaders
          content:
            application/json:
              schema: *trustMode
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '409': *e409
        '413': *e413
        '415': *e415
        '422': *e422
        '500': *e500
        '503': *e503
  /v1/cluster/replicas:
    post:
      tags: [cluster]
      operationId: setReplicas
      summary: Change how many replicas a partition has
      description: |
        Replica lists grow or shrink one store at a time while clients read and write. Buckets that use all replicas continue to
        do so; the others keep their n. Returns 409 if there are too few nodes or a bucket needs more replicas.
      parameters: [*timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [replicas]
              properties:
                replicas: {type: integer, minimum: 1, maximum: 15}
      responses:
        '200':
          description: The change has started, or nothing had to change.
          headers: *localHeaders
          content:
            application/json:
              schema:
                type: object
                required: [replicas]
                properties:
                  replicas: {type: integer}
                  becomes: {type: integer, description: 'The target, while replica lists are still shrinking.'}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '409': *e409
        '413': *e413
        '415': *e415
        '422': *e422
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504
  /v1/cluster/home-zone:
    post:
      tags: [cluster]
      operationId: setHomeZone
      summary: Name the zone that has the primaries
      description: |
        Primaries of strong partitions move to this zone, leave it while it is down, and return. Where replicas or Raft voters cannot
        be spread evenly, it gets the spare one. Returns 400 for an unknown zone, and 409 if its disks are too small.
      parameters: [*timeout]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [zone]
              properties:
                zone: {type: string, description: 'The empty string removes the home zone.'}
      responses:
        '200':
          description: The change has started, or nothing had to change.
          headers: *localHeaders
          content:
            application/json:
              schema:
                type: object
                required: [zone]
                properties:
                  zone: {type: string}
                  warnings: {type: array, items: {type: string}, description: 'Which failures stop strong buckets with this setting.'}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '409': *e409
        '413': *e413
        '415': *e415
        '422': *e422
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504
  /v1/cluster/plans:
    post:
      tags: [cluster]
      operationId: makePlan
      summary: Plan replica moves and estimate their cost
      description: Changes nothing. To apply the plan, POST /v1/cluster/plans/{id}:apply with its `ring_version` in `If-Match`.
      requestBody:
        description: Without a body, plans for the current nodes.
        content:
          application/json:
            schema:
              type: object
              properties:
                drain: {type: array, items: {type: string}, description: Nodes to drain.}
                fewer_zones: {type: boolean, description: Allow partitions to end up in fewer zones.}
      responses:
        '200':
          description: The plan.
          headers: *localHeaders
          content:
            application/json:
              schema:
                type: object
                required: [id, ring_version, moves, bytes, rate_bytes, nodes, fewer_zones, exposed, refused]
                properties:
                  id: {type: string}
                  ring_version: {type: integer}
                  moves:
                    type: array
                    items:
                      type: object
                      required: [partition, to]
                      properties:
                        partition: {type: integer}
                        from: {type: string, description: Absent if the list grows or the replica is rebuilt from the others.}
                        to: {type: string}
                  bytes: {type: integer, description: Estimated from the average replica size.}
                  rate_bytes: {type: integer, description: Bytes per second currently allowed per node; 0 if unknown.}
                  takes_ms: {type: integer, description: Estimated time at that rate.}
                  waiting_for: {type: array, items: {type: string}, description: Nodes that are away and for which further moves wait.}
                  note: {type: string, description: How to end that wait.}
                  nodes:
                    type: array
                    items:
                      type: object
                      required: [name, zone, places, places_then, receives_bytes, sends_bytes, room_worst_bytes]
                      properties:
                        name: {type: string}
                        zone: {type: string}
                        places: {type: integer, description: Replicas that it has now.}
                        places_then: {type: integer}
                        receives_bytes: {type: integer}
                        sends_bytes: {type: integer}
                        room_worst_bytes: {type: integer, nullable: true, description: Its lowest `room_bytes` during the moves; null if not reported.}
                  fewer_zones: {type: integer, description: Partitions that end up in fewer zones.}
                  exposed: {type: integer, description: Partitions that end up one node failure away from losing their quorum. The moves expose no others.}
                  refused: {type: string, nullable: true, description: Why it cannot be carried out.}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '413': *e413
        '415': *e415
        '422': *e422
        '429': *e429
        '503': *e503
  /v1/cluster/plans/{id}:
    description: The action is appended to the id, as in `plans/ID:apply`.
    parameters: [&id {name: id, in: path, required: true, schema: {type: string}}]
    post:
      tags: [cluster]
      operationId: applyPlan
      summary: Apply a plan
      description: Refused if the ring has changed so that the plan would now be different.
      parameters:
        - *timeout
        - {name: If-Match, in: header, required: true, description: The plan's ring_version., schema: {type: string}}
      responses:
        '202':
          description: Started.
          headers: *localHeaders
          content: &operationsContent
            application/json: {schema: {$ref: '#/components/schemas/Operations'}}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '409': *e409
        '412': *e412
        '422': *e422
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504
  /v1/operations:
    get: &operations
      tags: [cluster]
      operationId: listOperations
      summary: List replica moves and their progress
      responses:
        '200':
          description: '`moves` covers all moves together, and `drain-NODE` one draining node.'
          headers: *localHeaders
          content: *operationsContent
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '429': *e429
        '503': *e503
    head: {<<: *operations, operationId: headOperations}
  /v1/operations/{id}:
    description: The action is appended to the id, as in `operations/moves:pause`.
    parameters: [*id]
    get: &operation
      tags: [cluster]
      operationId: getOperation
      summary: Get an operation
      responses:
        '200':
          description: Its current state.
          headers: *localHeaders
          content:
            application/json: {schema: {$ref: '#/components/schemas/Operation'}}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '429': *e429
        '503': *e503
    head: {<<: *operation, operationId: headOperation}
    post:
      tags: [cluster]
      operationId: changeOperation
      summary: Pause, resume or cancel
      description: |
        `moves:pause` starts no more moves but lets those in progress finish. `moves:resume` undoes that. `moves:cancel` pauses
        and also aborts the moves in progress, leaving their replicas where they are. `drain-NODE:cancel` is the same as
        `nodes/NODE:undrain`.
      parameters: [*timeout]
      responses:
        '200':
          description: Done.
          headers: *localHeaders
          content: *operationsContent
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '409': *e409
        '422': *e422
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504
  /v1/nodes/{id}:
    description: A node's name with the action, as in `nodes/n1:drain`.
    parameters: [*id]
    post:
      tags: [cluster]
      operationId: changeNode
      summary: Drain, undrain or remove a node
      description: |
        `drain` moves the node's replicas to other nodes while it keeps serving. It is refused if they lack capacity or another
        node is draining. `undrain` lets the node keep its replicas and take its share again. `decommission` permanently removes a
        drained node and stops its process; with accept_loss it also removes a lost node.
      parameters: [*timeout]
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                fewer_zones: {type: boolean, description: 'For drain: allow partitions to end up in fewer zones.'}
                accept_loss: {type: boolean, description: 'For decommission: accept losing data that only this node has.'}
      responses:
        '200': &nodeChanged
          description: Done.
          headers: *localHeaders
          content:
            application/json:
              schema:
                type: object
                required: [node, sid, state, places]
                properties:
                  node: {type: string}
                  sid: {type: string}
                  state: {type: string, enum: [up, suspect, down, draining, retired]}
                  places: {type: integer, description: Replicas that it still has.}
                  operation: {type: string, description: The operation that tracks its progress.}
        '202': {<<: *nodeChanged, description: Started.}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '409': *e409
        '413': *e413
        '415': *e415
        '422': *e422
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504

  /v1/overview:
    get: &overview
      tags: [cluster]
      operationId: overview
      summary: Show the cluster, its traffic and its ring, as the console does
      parameters: [{name: layout, in: query, description: The tag of the layout that the caller has., schema: {type: string}}]
      responses:
        '200':
          description: Collected from the nodes that answer within a second.
          headers: *localHeaders
          content:
            application/json: {schema: {$ref: '#/components/schemas/Overview'}}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '429': *e429
        '503': *e503
    head: {<<: *overview, operationId: headOverview}

  /v1/hotkeys:
    get: &hotkeys
      tags: [cluster]
      operationId: hotkeys
      summary: Show the busiest keys and clients, and what relieves hot keys
      responses:
        '200':
          description: Merged from the nodes that answer within a second. Rates are per second, averaged over the last few seconds.
          headers: *localHeaders
          content:
            application/json: {schema: {$ref: '#/components/schemas/HotKeys'}}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '429': *e429
        '503': *e503
    head: {<<: *hotkeys, operationId: headHotkeys}

  /v1/snapshots:
    get: &snapshots
      tags: [cluster]
      operationId: snapshots
      summary: Describe the cluster and its buckets to a backup or a restore
      responses:
        '200':
          description: owners is the highest r or w that can be met.
          headers: *localHeaders
          content:
            application/json:
              schema:
                type: object
                required: [cluster, partitions, replicas, owners, buckets]
                properties:
                  cluster: {type: string}
                  partitions: {type: integer}
                  replicas: {type: integer}
                  owners: {type: integer}
                  buckets: {type: array, items: {type: object, description: A bucket's id and its members in /v1/buckets.}}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '422': *e422
        '429': *e429
        '503': *e503
    head: {<<: *snapshots, operationId: headSnapshots}
  /v1/snapshots/{bucket}/scan:
    parameters: [{$ref: '#/components/parameters/bucketPath'}]
    post: &snapshotCall
      tags: [cluster]
      operationId: scanSnapshot
      summary: Read a slice of a partition for a backup
      description: For quorate backup. Request and response are binary messages, which package node/snapshot defines. Every call may be repeated.
      requestBody:
        required: true
        content:
          application/octet-stream: {schema: {type: string, format: binary}}
      responses:
        '200':
          description: Done.
          headers: *localHeaders
          content:
            application/octet-stream: {schema: {type: string, format: binary}}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '409': *e409
        '413': *e413
        '422': *e422
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504
        '507': *e507
  /v1/snapshots/{bucket}/read:
    parameters: [{$ref: '#/components/parameters/bucketPath'}]
    post: {<<: *snapshotCall, operationId: readSnapshot, summary: Read one key from a majority for a restore}
  /v1/snapshots/{bucket}/restore:
    parameters: [{$ref: '#/components/parameters/bucketPath'}]
    post: {<<: *snapshotCall, operationId: restoreSnapshot, summary: Write records of a backup}

  /v1/repair:
    get: &repair
      tags: [cluster]
      operationId: getRepair
      summary: Show replica differences and pending purges of deleted keys
      responses:
        '200':
          description: Reported by the live nodes. Each shows its worst hundred rows and counts the rest.
          headers: *localHeaders
          content:
            application/json: {schema: {$ref: '#/components/schemas/Repair'}}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '429': *e429
        '503': *e503
    head: {<<: *repair, operationId: headRepair}
    post:
      tags: [cluster]
      operationId: startRepair
      summary: Compare replicas now
      description: |
        Asks the live owners to start complete comparisons now. This is not normally needed: comparisons run continuously,
        starting with the partitions most at risk.

        force_full is instead a last resort for partitions with no reachable full owner. It gives up the unreachable owners and
        declares the building replicas full as they are. Acknowledged writes may be lost and deleted keys may reappear, which is
        recorded permanently. Without apply, it returns a plan and changes nothing.
      requestBody:
        description: Defaults to all partitions.
        content:
          application/json:
            schema:
              type: object
              properties:
                partition: {type: integer, minimum: 0}
                force_full: {type: boolean}
                partitions: {type: array, items: {type: integer, minimum: 0}, description: 'For force_full: the partitions to recover. Defaults to all that need it.'}
                apply: {type: boolean, description: 'For force_full: apply the plan.'}
      responses:
        '200':
          description: 'For force_full: the plan, and whether it was applied.'
          headers: *localHeaders
          content:
            application/json:
              schema:
                type: object
                required: [applied, ring_version, partitions, refused]
                properties:
                  applied: {type: boolean}
                  ring_version: {type: integer}
                  partitions:
                    type: array
                    items:
                      type: object
                      required: [partition, epoch, n, gives_up, full]
                      properties:
                        partition: {type: integer}
                        epoch: {type: integer}
                        n: {type: integer, description: None of its first n owners is both full and reachable.}
                        gives_up:
                          type: array
                          items:
                            type: object
                            required: [node, state, answers]
                            properties:
                              node: {type: string}
                              state: {type: string}
                              answers: {type: boolean}
                        full: {type: array, items: {type: string}, description: 'Nodes that become full. If there are none, the first new store starts empty.'}
                  refused: *lossRefused
        '202':
          description: Requested. GET shows the progress.
          headers: *localHeaders
          content:
            application/json:
              schema:
                type: object
                required: [asked]
                properties:
                  asked:
                    type: array
                    items:
                      type: object
                      required: [node, answered, comparisons]
                      properties:
                        node: {type: string}
                        answered: {type: boolean}
                        comparisons: {type: integer, description: How many pairs of replicas it will compare.}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '409': *e409
        '413': *e413
        '415': *e415
        '429': *e429
        '500': *e500
        '503': *e503
        '504': *e504

  /console/{page}:
    parameters: [{name: page, in: path, required: true, schema: {type: string}}]
    get: &console
      tags: [node]
      operationId: console
      security: []
      summary: The web console, which starts at /console/
      responses:
        '200':
          description: A static file. It holds no data about the cluster.
          content:
            text/html: &consoleFile {schema: {type: string}}
            text/css: *consoleFile
            text/javascript: *consoleFile
            image/svg+xml: *consoleFile
        '400': *e400
        '403': *e403
        '404': *e404
        '405': *e405
        '503': *e503
    head: {<<: *console, operationId: headConsole}
  /console/:
    get: {<<: *console, operationId: consoleIndex}
    head: {<<: *console, operationId: headConsoleIndex}
  /console:
    get: {<<: *console, operationId: consoleRoot}
    head: {<<: *console, operationId: headConsoleRoot}

  /livez:
    get: &livez
      tags: [node]
      operationId: livez
      security: []
      summary: Liveness probe
      parameters: [&verbose {$ref: '#/components/parameters/verbose'}]
      responses:
        '200':
          description: The process is responsive.
          headers: *localHeaders
          content:
            application/json: {schema: {type: object, required: [status], properties: {status: {type: string, enum: [live]}}}}
        '400': *e400
        '405': *e405
    head: {<<: *livez, operationId: headLivez}
  /readyz:
    get: &readyz
      tags: [node]
      operationId: readyz
      security: []
      summary: Readiness probe
      parameters:
        - *verbose
        - {name: sync, in: query, description: Also require all of the node's replicas to be full and to have caught up. Use this before restarting the next node., allowEmptyValue: true, schema: {type: string, enum: ['true', 'false', '']}}
        - {name: quorum, in: query, description: Also require that the node has reached a majority of the replicas of most partitions in the last seconds. Use this in load balancers., allowEmptyValue: true, schema: {type: string, enum: ['true', 'false', '']}}
      responses:
        '200':
          description: The node is ready for requests.
          headers: *localHeaders
          content:
            application/json:
              schema:
                type: object
                required: [status]
                properties:
                  status: {type: string, enum: [ready]}
                  checks: {type: array, items: {$ref: '#/components/schemas/Check'}}
        '400': *e400
        '405': *e405
        '503': *e503
    head: {<<: *readyz, operationId: headReadyz}
  /metrics:
    get: &metrics
      tags: [node]
      operationId: metrics
      summary: Prometheus metrics
      responses:
        '200':
          description: Text exposition format, or what Accept asks for.
          headers: *localHeaders
          content: {text/plain: {schema: {type: string}}}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '429': *e429
        '500': {description: A collector failed., content: {text/plain: {schema: {type: string}}}}
    head: {<<: *metrics, operationId: headMetrics}
  /openapi.json:
    get: &openapi
      tags: [node]
      operationId: openapi
      summary: This document
      responses:
        '200':
          description: OpenAPI 3.
          headers: *localHeaders
          content:
            application/json: {schema: {type: object}}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '429': *e429
        '503': *e503
    head: {<<: *openapi, operationId: headOpenapi}

  /v1/watch/{bucket}:
    parameters: [{$ref: '#/components/parameters/bucketPath'}]
    get: &watch
      tags: [data]
      operationId: watch
      summary: Follow changes as server-sent events
      description: |
        Reports changes at least once, and in order for each key: every write of a strong bucket, and the newest state of each
        changed key of an eventual one. The status is sent once the watch has begun in every partition. Each event's data is
        one JSON object.

        - `put` has the members of a ListRow, `partition` and, from a strong bucket's log, `index`. `delete` has no value.
        - `synced` says that the watch has caught up, and `progress` comes at least every 5 s. Both have `unavailable`, the
          number of partitions whose changes are held up. If it stays above 0, resume at another node.
        - `reset` says that changes were missed. Forget all keys: the watch begins anew.
        - `end` is the last event. Its data is a Problem.

        The last event id is a cursor, from which any node continues the watch. With 1,024 partitions or more it can exceed
        the 8 KiB that proxies allow a header. An event holds a whole value, so raise the limit of 64 KiB that some SSE libraries have.
      parameters:
        - {$ref: '#/components/parameters/prefix'}
        - {name: initial, in: query, description: 'First report the keys that exist, without a cursor and after a reset.', allowEmptyValue: true, schema: {type: string, enum: ['true', 'false', '']}}
        - {name: values, in: query, description: false omits the values., allowEmptyValue: true, schema: {type: string, enum: ['true', 'false', '']}}
        - {name: cursor, in: query, description: An event id from a watch of the same bucket and prefix., schema: {type: string}}
        - {name: Last-Event-ID, in: header, description: 'The same as `cursor`, which it overrides.', schema: {type: string}}
      responses:
        '200':
          description: A stream of events.
          headers: *localHeaders
          content:
            text/event-stream: {schema: {type: string}}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '414': *e414
        '422': *e422
        '429': *e429
        '500': *e500
        '503': *e503
    head: {<<: *watch, operationId: headWatch}

components:
  securitySchemes:
    bearer: {type: http, scheme: bearer, description: 'The secret of a token, over HTTPS only. A client certificate, which OpenAPI 3.0 cannot describe, may replace it.'}
  parameters:
    bucketPath: {name: bucket, in: path, required: true, schema: {$ref: '#/components/schemas/BucketName'}}
    key: {name: key, in: path, required: true, description: '1 to 1,024 bytes, percent-encoded once. Slashes need no escaping.', schema: {type: string, minLength: 1}}
    key64: {name: key64, in: query, required: true, description: The key as base64url., schema: {type: string, minLength: 2, pattern: '^[A-Za-z0-9_-]+=*$'}}
    r: {name: r, in: query, description: Owners that must answer. More than n returns 422 quorum_impossible., schema: {type: integer, minimum: 1}}
    w: {name: w, in: query, description: Stores that must have synced. More than n returns 422 quorum_impossible., schema: {type: integer, minimum: 1}}
    pw: {name: pw, in: query, description: 'How many of the w must be owners, not fallbacks; default 0.', schema: {type: integer, minimum: 0}}
    ttl: {name: ttl, in: query, description: 'Time to live, such as 90s or 24h, measured by the median of the members'' clocks. 0 or 100 years means no expiry. Defaults to the bucket''s. In a strong bucket, `keep` makes a PUT keep the key''s expiry.', schema: {type: string, pattern: '^([0-9.]+(ms|s|m|h)|0$|keep$)'}}
    sloppy: {name: sloppy, in: query, description: Whether fallbacks count towards the quorum. Defaults to the bucket's setting., schema: {type: string, enum: ['true', 'false']}}
    consistencyQuery: {name: consistency, in: query, description: 'In eventual buckets, sets r for a read or w for a write: one, quorum (a majority), all (all current owners) or a number. For strong reads: leader, lease, quorum, replica or stale.', schema: {$ref: '#/components/schemas/Consistency'}}
    consistencyHeader: {name: Quorate-Consistency, in: header, description: Same as the query parameter., schema: {$ref: '#/components/schemas/Consistency'}}
    resolve: {name: resolve, in: query, description: 200 with the newest value instead of 409., schema: {type: string, enum: [newest]}}
    prefix: {name: prefix, in: query, description: Keys that begin with these bytes., schema: {type: string}}
    start: {name: start, in: query, description: Only keys from this one upwards., schema: {type: string}}
    limit: {name: limit, in: query, description: 'Maximum number of keys: 1 to 1,000 for a page (default 100), any number for a stream (default all).', schema: {type: integer, minimum: 1}}
    cursor: {name: cursor, in: query, description: 'The cursor of the previous page. Repeat its prefix, start, end and reverse.', schema: {type: string}}
    values: {name: values, in: query, description: Include values., allowEmptyValue: true, schema: {type: string, enum: ['true', 'false', '']}}
    verbose: {name: verbose, in: query, description: List the checks., allowEmptyValue: true, schema: {type: string, enum: ['true', 'false', '']}}
    timeout: {name: Quorate-Timeout, in: header, description: 'Deadline, carried to the replicas: a duration such as 250ms, at most 60s; default 2s (10s for ring changes), and longer between distant nodes.', schema: {type: string, pattern: '^[0-9.]+(ns|us|µs|ms|s|m)'}}
    clientRing: {name: Quorate-Ring, in: header, description: The newest ring version the client has seen., schema: {type: integer, minimum: 0}}
    route: {name: Quorate-Route, in: header, description: '`owner`: answer 421 rather than forward.', schema: {type: string, enum: [owner]}}
    context: {name: Quorate-Context, in: header, description: The context from an earlier response for this key., schema: {$ref: '#/components/schemas/Token'}}
    readAfter: {name: Quorate-Read-After, in: header, description: 'The read must reflect this context, or it returns 503 stale_replica.', schema: {$ref: '#/components/schemas/Token'}}
    idempotencyKey: {name: Idempotency-Key, in: header, description: 'A UUID of version 7, or `<unix_ms>-<random>`. It belongs to one bucket. In eventual buckets, a retry with the same key and bytes changes nothing if its coordinator has seen the first attempt; a key remembers its last 16 such writes for ten minutes. Otherwise the retry is written again. In strong buckets they are applied at most once, within ten minutes of the key''s timestamp.', schema: {type: string, maxLength: 256, pattern: '^([0-9]{1,15}-.+|[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-7[0-9a-fA-F]{3}-[89abAB][0-9a-fA-F]{3}-[0-9a-fA-F]{12})$'}}
    contentDigest: {name: Content-Digest, in: header, description: 'RFC 9530, sha-256 or sha-512; a body that does not match is 400 digest_mismatch.', schema: {type: string}}
    ifMatch: {name: If-Match, in: header, description: 'ETags, or * for any value. Strong buckets only (422 conditional_needs_strong).', schema: {type: string}}
    ifNoneMatch: {name: If-None-Match, in: header, description: 'On a read, a match returns 304. On a write it must be *, which requires the key to be absent; strong buckets only (422 conditional_needs_strong).', schema: {type: string}}

  headers:
    ETag: {description: 'The version, as a strong ETag.', required: true, schema: {type: string, pattern: '^"([0-9a-f]+|\d+\.\d+\.\d+)"$'}}
    Hot: {description: 'On leader reads of a hot key in a strong bucket. For the next few seconds, send them to all replicas of the key instead of only its primary.', schema: {type: string, enum: ['1']}}
    Receipt: {description: 'The replicas that took part in the request. In a cluster with zones it counts theirs too. A read that was answered from the cache also has its age.', required: true, schema: {type: string, pattern: '^n=\d+, need=\d+, acks=\d+, owners=\d+, fallbacks=\d+, synced=\d+(, zones=\d+)?(, age_ms=\d+)?$'}}
    Context: {description: Token to pass back with the next write or as Quorate-Read-After. Eventual buckets only., schema: {$ref: '#/components/schemas/Token'}}
    Consistency: {description: The level at which a strong read was served. It is leader if lease was requested but the primary had none., schema: {type: string, enum: [leader, lease, quorum, replica, stale]}}
    TTL: {description: 'In a strong bucket, the time that the value has left. Absent if it does not expire.', schema: {type: string, pattern: '^\d+ms$'}}
    Stale: {description: 'For stale reads, the log index that the response reflects.', schema: {type: string, pattern: '^applied=\d+$'}}
    Siblings: {description: 'Concurrent values, when above 1.', schema: {type: integer, minimum: 2}}
    Ring: {description: Ring version; absent until the ring is known., schema: {type: integer, minimum: 1}}
    Epoch: {description: The partition's epoch., required: true, schema: {type: integer, minimum: 0}}
    Partition: {description: The key's partition., required: true, schema: {type: integer, minimum: 0}}
    ServedBy: {description: Name of the node that coordinated., required: true, schema: {type: string, minLength: 1}}
    RequestId: {description: 32 hex digits. Derived from the Idempotency-Key and the body if there is such a key., required: true, schema: {type: string, pattern: '^[0-9a-f]{32}$'}}
    RetryAfter: {description: Seconds. Sent only for delays of a second or more; retry_after_ms always gives the delay., schema: {type: integer, minimum: 1}}
    Allow: {description: The methods of the route., required: true, schema: {type: string}}

  responses:
    BadRequest: &problemResponse
      description: invalid_argument, unknown_parameter, context_invalid, digest_mismatch
      headers: &problemHeaders
        Quorate-Request-Id: {$ref: '#/components/headers/RequestId'}
        Quorate-Served-By: {$ref: '#/components/headers/ServedBy'}
        Quorate-Ring: {$ref: '#/components/headers/Ring'}
        Quorate-Context: {$ref: '#/components/headers/Context'}
      content:
        application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}
    Unauthorized: {<<: *problemResponse, description: 'unauthenticated: the credentials are missing, unknown, revoked or expired, or were sent without TLS'}
    Forbidden: {<<: *problemResponse, description: 'permission_denied: no rule allows the request, a browser sent it for a page of another origin, or the request names a host that is not allowed'}
    NotFound: {<<: *problemResponse, description: 'key_not_found (with a Quorate-Context in an eventual bucket), bucket_not_found, not_found'}
    MethodNotAllowed: {<<: *problemResponse, description: method_not_allowed, headers: {<<: *problemHeaders, Allow: {$ref: '#/components/headers/Allow'}}}
    Conflict: {<<: *problemResponse, description: 'conflict, sibling_limit, limit_reached, idempotency_in_flight, idempotency_expired'}
    PreconditionFailed: {<<: *problemResponse, description: 'precondition_failed, with the current ETag if the key holds something (strong buckets)', headers: {<<: *problemHeaders, ETag: {schema: {type: string, pattern: '^"\d+\.\d+\.\d+"$'}}}}
    TooLarge: {<<: *problemResponse, description: value_too_large}
    KeyTooLong: {<<: *problemResponse, description: key_too_long}
    UnsupportedMedia: {<<: *problemResponse, description: unsupported_media}
    NotOwner: {<<: *problemResponse, description: 'not_owner, only with Quorate-Route: owner'}
    Unprocessable: {<<: *problemResponse, description: 'conditional_needs_strong, atomic_needs_tag, quorum_impossible, idempotency_mismatch, not_supported'}
    TooMany: {<<: *problemResponse, description: 'hot_key_throttled: too many writes to the key are waiting; rate_limited: the token is over a limit', headers: &retryHeaders {<<: *problemHeaders, Retry-After: {$ref: '#/components/headers/RetryAfter'}}}
    Internal: {<<: *problemResponse, description: internal}
    Unavailable: {<<: *problemResponse, description: 'overloaded, draining, starting, quorum_unavailable, primary_unavailable, stale_replica, replica_failure, primary_changed, clock_skew', headers: *retryHeaders}
    TimedOut: {<<: *problemResponse, description: 'read_quorum_timeout, write_quorum_timeout'}
    NoSpace: {<<: *problemResponse, description: insufficient_storage}

  schemas:
    TokenLimits:
      type: object
      description: What a token may use of each node. Absent or 0 means no limit.
      properties:
        requests_per_s: {type: integer, format: int64, minimum: 0, description: Each key of a batch counts.}
        bytes_per_s: {type: integer, format: int64, minimum: 0, description: Request and response bodies.}
        connections: {type: integer, format: int64, minimum: 0}
    NewToken:
      type: object
      required: [name, allow]
      properties:
        name: {type: string, pattern: '^[a-z0-9][a-z0-9._-]{0,62}$'}
        allow: {type: array, minItems: 1, maxItems: 16, items: {type: string}, description: 'Rules such as read,write:invoices/2026/ or list:* or metrics.'}
        limits: {$ref: '#/components/schemas/TokenLimits'}
        certificate: {type: boolean, description: Make no secret; the token applies to client certificates of its name.}
        ttl_ms: {type: integer, format: int64, minimum: 0, description: Time until it expires; absent or 0 means never.}
    AccessToken:
      type: object
      required: [name, allow, limits, certificate, created_ms]
      properties:
        name: {type: string}
        allow: {type: array, items: {type: string}}
        limits: {$ref: '#/components/schemas/TokenLimits'}
        certificate: {type: boolean}
        created_ms: {type: integer, format: int64, description: Unix time.}
        expires_ms: {type: integer, format: int64, description: Unix time; absent if it never expires.}
        secret: {type: string, description: Only in the response that creates the token.}
    TokenList:
      type: object
      required: [tokens]
      properties:
        tokens: {type: array, items: {$ref: '#/components/schemas/AccessToken'}}
    BucketName: {type: string, pattern: '^[a-z0-9][a-z0-9._-]{0,62}$'}
    Consistency: {type: string, pattern: '^(one|quorum|all|[1-9][0-9]{0,8}|leader|lease|replica|stale)$'}
    Token: {type: string, pattern: '^[A-Za-z0-9_-]+$'}
    Mode: {type: string, enum: [eventual, strong]}
    ConflictRule: {type: string, enum: [siblings, lww]}
    Bucket:
      type: object
      required: [name, mode, conflict, n, r, w, sloppy, ttl_ms]
      properties:
        <<: &bucketProperties
          name: {$ref: '#/components/schemas/BucketName'}
          mode: {$ref: '#/components/schemas/Mode'}
          conflict: {$ref: '#/components/schemas/ConflictRule'}
          n: {type: integer, minimum: 1, description: Owners per key; at most the cluster's --replicas.}
          r: &defaultCount {type: integer, minimum: 0, description: Default for reads (r) or writes (w). 0 means a majority of the current owners.}
          w: *defaultCount
          sloppy: {type: boolean}
          ttl_ms: {type: integer, minimum: 0, description: 0 means no expiry.}
          cache_ms: {type: integer, minimum: 0, maximum: 60000, description: 'Eventual buckets: reads of a hot key with r=1 may be answered from memory up to this age. 0 or absent means never.'}
          tags: {type: boolean, description: 'Strong buckets, fixed at creation: the part of a key in braces selects its partition. Absent means false.'}
          restore:
            type: object
            description: The newest restore into the bucket, if any. quorate backup restore sets it.
            properties:
              source: {type: string, maxLength: 128, description: The backup and its bucket.}
              incarnation: {type: integer, format: int64, minimum: 0, description: Identifies the restore and never decreases. The first number of a strong bucket's new ETags is more than 1000 times as high.}
              merge: {type: boolean, description: Restored values replace tombstones.}
              left: {type: integer, minimum: 0, description: Parts of the backup that are not restored yet.}
              reached: {type: array, maxItems: 4, items: {type: integer, minimum: 0}, description: 'For the first of those parts, how many of their records are restored already.'}
        resizing: {type: integer, minimum: 1, description: Partitions in which a change of n is not complete. Absent if there are none.}
    NewBucket:
      type: object
      description: |
        Absent members take their defaults (eventual, siblings, n = --replicas, r = w = 0, sloppy, no ttl). `limits` is reserved
        (422). A strong bucket has no option but ttl_ms: a different n returns 422 not_supported, and r, w, sloppy or conflict lww
        returns 400. It is shown with conflict siblings, r = w = 0 and sloppy false. If a node's version lacks strong buckets,
        mode strong returns 422 not_supported and names the node. The response is sent once the bucket is committed; its
        partitions are active within 5 seconds.
      required: [name]
      properties: {<<: *bucketProperties, limits: {}}
    BucketPatch:
      type: object
      minProperties: 1
      description: Immutable members return 422 not_supported.
      properties: {<<: *bucketProperties, limits: {}}
    Sibling:
      type: object
      required: [etag, content_type, value, hlc]
      properties:
        etag: {type: string, description: Names this sibling by its dot.}
        content_type: {type: string}
        value: &base64 {type: string, format: byte, description: base64}
        hlc: &hlc {type: string, pattern: '^\d+$', description: 'Hybrid logical clock, 48 bits of unix milliseconds and 16 of counter, as a decimal number.'}
        expires_ms: &expires {type: integer, format: int64, description: 'When the value expires, in unix milliseconds of cluster time. Absent if it never does.'}
    ListRow:
      type: object
      required: [etag]
      properties: &listRowProperties
        key: {type: string, description: Present if the key is UTF-8.}
        key64: {type: string, description: 'The key as base64url, if it is not UTF-8.'}
        etag: {type: string}
        hlc: *hlc
        siblings: {type: integer, minimum: 2}
        content_type: {type: string}
        value: *base64
        values: {type: array, items: {$ref: '#/components/schemas/Sibling'}, description: 'All siblings, if there are several.'}
        expires_ms: *expires
        counter: {type: boolean, description: 'With values: the value is a counter in decimal.'}
        stripes: {type: integer, minimum: 1, description: 'With values: the stripes of a striped counter.'}
        context: {$ref: '#/components/schemas/Token'}
    ListPage:
      type: object
      required: [keys, r]
      properties:
        keys: {type: array, items: {$ref: '#/components/schemas/ListRow'}}
        cursor: {type: string, description: Continues after this page. Absent on the last page.}
        complete: {type: boolean, description: 'Only on the last page: no page of this listing was partial.'}
        partial: &partial {type: boolean, description: A partition could not be read for this response.}
        r: {type: integer, enum: [1]}
        now_ms: {type: integer, format: int64, description: 'With values: the cluster time of the page, in unix milliseconds.'}
    ListEnd:
      type: object
      required: [end, complete]
      properties:
        end: {type: boolean, enum: [true]}
        complete: {type: boolean, description: The listing has reached its end and lacks no partition.}
        partial: *partial
        cursor: {type: string, description: Continues the listing if the limit was reached.}
        problem: {$ref: '#/components/schemas/Problem'}
    MultiGet:
      type: object
      properties:
        keys: {type: array, maxItems: 1000, items: {type: string}}
        keys64: {type: array, maxItems: 1000, items: {type: string}}
        atomic: {type: boolean, description: Read all keys from one state. They must carry one tag.}
    Batch:
      type: object
      required: [operations]
      properties:
        atomic: {type: boolean, description: Apply all operations or none. Their keys must carry one tag.}
        operations:
          type: array
          minItems: 1
          maxItems: 1000
          items:
            type: object
            required: [op]
            properties:
              op: {type: string, enum: [put, delete, get, check], description: get and check need atomic.}
              key: {type: string}
              key64: {type: string}
              value: *base64
              content_type: {type: string, maxLength: 256}
              ttl_ms: {type: integer, minimum: 0, description: 0 means no expiry. Defaults to the bucket's.}
              context: {$ref: '#/components/schemas/Token'}
              if_match: {type: string, description: 'Strong buckets: ETags, or *.'}
              if_none_match: {type: string, description: 'Strong buckets: *.'}
              idempotency_key: {type: string, description: 'Like the Idempotency-Key header, for this operation.'}
    Counter:
      type: object
      required: [value]
      properties:
        value: {type: integer, format: int64}
    BatchReply:
      type: object
      required: [results]
      properties:
        results:
          type: array
          items:
            type: object
            required: [status]
            properties:
              key: {type: string}
              key64: {type: string}
              status: {type: integer, description: The status that a separate request would have returned.}
              etag: {type: string}
              context: {$ref: '#/components/schemas/Token'}
              receipt: {type: string}
              consistency: {type: string, description: The Quorate-Consistency header of a strong read.}
              stale: {type: string, description: The Quorate-Stale header.}
              ttl_ms: {type: integer, format: int64, description: The Quorate-TTL header.}
              content_type: {type: string}
              value: *base64
              siblings_count: {type: integer, minimum: 2}
              siblings: {type: array, items: {$ref: '#/components/schemas/Sibling'}, description: 'Newest first, with status 409. Not repeated in problem.'}
              problem: {$ref: '#/components/schemas/Problem'}
    Inspect:
      type: object
      required: [key, partition, epoch, ring_version, replicas]
      properties:
        key: {type: string}
        key64: {type: string, description: 'The key as base64url, if it is not UTF-8.'}
        partition: {type: integer}
        epoch: {type: integer}
        ring_version: {type: integer}
        replicas:
          type: array
          items:
            type: object
            required: [node, sid, role, state, etag, size, in_sync]
            properties:
              node: {type: string}
              sid: {type: string}
              role: {type: string, enum: [owner, fallback]}
              state: {type: string, enum: [present, tombstone, absent, unreachable, suspect, building]}
              etag: {type: string, description: Empty if the replica holds nothing.}
              dots: {type: array, items: {type: string}}
              size: {type: integer, description: Approximate bytes.}
              hlc: *hlc
              age_ms: {type: integer}
              in_sync: {type: boolean, description: Equal to the join of all owners that answered.}
    Ring:
      type: object
      required: [ring_version, cluster, replicas, partitions, nodes]
      properties:
        home_zone: {type: string, description: The zone that should have the primaries; absent if there is none.}
        round_trip_ms: {type: integer, minimum: 1, description: The time from this node to its farthest peer and back; absent if all are near.}
        ring_version: {type: integer}
        cluster: {type: string}
        replicas: {type: integer}
        partitions:
          type: array
          items:
            type: object
            required: [id, epoch, primary, replicas]
            properties:
              id: {type: integer}
              epoch: {type: integer}
              primary: &primary {type: string, nullable: true, description: Null until strong mode assigns one.}
              replicas: &nodeNames {type: array, items: {type: string}, description: 'Node names, in order.'}
              possible_loss: {type: boolean, description: An operator has given up its last full owner. Never cleared.}
              building: {type: array, items: {type: string}, description: Replicas that are being filled. They receive every write but do not count towards a quorum. Absent if there are none.}
              strong:
                type: object
                description: The partition's strong configuration. Absent until the first strong bucket is created.
                required: [epoch, active, sets]
                properties:
                  epoch: {type: integer}
                  active: {type: boolean, description: The primary of the epoch has begun to serve.}
                  sets: {type: array, items: {type: array, items: {type: string}}, description: Node names. A quorum is a majority of each set. There are two sets while the members change.}
                  learners: {type: array, items: {type: string}, description: Nodes that are being filled.}
                  possible_loss: {type: boolean, description: An operator has forced a recovery. Never cleared.}
        nodes:
          type: array
          items:
            type: object
            required: [name, sid, zone, state, api, peer]
            properties:
              name: {type: string}
              sid: {type: string}
              zone: {type: string}
              state: {type: string, enum: [up, suspect, down, draining, retired], description: The store's state as committed by the Raft group. `/v1/cluster` shows whether its node is running and serving.}
              api: {type: string}
              peer: {type: string}
              frames: {type: string, description: Address of the binary client protocol. Absent if disabled.}
    Locate:
      type: object
      required: [partition, epoch, primary, replicas, fallbacks]
      properties:
        partition: {type: integer}
        epoch: {type: integer}
        primary: {type: string, nullable: true, description: Null for an eventual bucket.}
        replicas: {type: array, items: {type: string}, description: 'Node names, in order; the members, in a strong bucket.'}
        fallbacks: *nodeNames
    Hints:
      type: object
      required: [pending, bytes, oldest_age_ms, dirty_partitions, targets, silent]
      properties:
        pending: {type: integer, description: Hints not delivered yet.}
        bytes: {type: integer}
        oldest_age_ms: {type: integer}
        dirty_partitions: {type: integer, description: Partitions marked as needing a full comparison with some store.}
        targets:
          type: array
          items:
            type: object
            required: [node, sid, hints, bytes, oldest_age_ms, dirty_partitions, holders]
            properties:
              node: {type: string, description: Empty if the store is no longer in the ring.}
              sid: {type: string}
              hints: {type: integer}
              bytes: {type: integer}
              oldest_age_ms: {type: integer}
              dirty_partitions: {type: integer}
              holders: *nodeNames
        silent: *nodeNames
    BoundedRate:
      type: object
      required: [rate, error]
      properties: &boundedRate
        rate: {type: number, description: A lower bound on the rate per second.}
        error: {type: number, description: The true rate is at most this much higher.}
    HotKeys:
      type: object
      required: [requests, bytes, keys, clients, buckets, advice, nodes]
      properties:
        requests: {type: number, description: Reads and writes per second of all keys.}
        bytes: {type: number, description: Their bytes of keys and values per second.}
        keys:
          type: array
          description: At most 32 keys. Hot ones come first, then cooled ones, then others whose rate is above its error.
          items:
            type: object
            required: [bucket, rate, error, share, reads, writes, bytes, partition, primary, replicas, state, for_ms, hot_at, relief]
            properties:
              <<: *boundedRate
              bucket: {type: string}
              key: {type: string, description: The key if it is UTF-8.}
              key64: {type: string, description: Otherwise the key as base64url.}
              stripe: {type: integer, description: Present if the row is one stripe of this key's counter. Stripes are numbered from 0.}
              share: {type: number, description: 'Its share of all requests, from 0 to 1.'}
              reads: {$ref: '#/components/schemas/BoundedRate'}
              writes: {$ref: '#/components/schemas/BoundedRate'}
              bytes: {$ref: '#/components/schemas/BoundedRate'}
              partition: {type: integer}
              primary: {type: string, nullable: true, description: Null in an eventual bucket.}
              replicas: {type: array, items: {type: string}}
              state: {type: string, enum: [hot, cooled, normal], description: A key is cooled for 30 s after it was hot.}
              for_ms: {type: integer, description: How long it has been hot or cooled.}
              increments: {type: number, description: Increments per second at the nodes in hot_at. Absent if there are none.}
              hot_at: {type: array, items: {type: string}, description: The nodes at which it is hot.}
              relief:
                type: object
                description: 'Requests per second handled by each mechanism in use: shared_reads, replica_reads, cache, shared_writes, throttled.'
                additionalProperties: {type: number}
        clients:
          type: array
          description: At most 10 hosts, by requests. Clients behind a proxy appear as the proxy.
          items:
            type: object
            required: [host, rate, error, share]
            properties:
              <<: *boundedRate
              host: {type: string}
              share: {type: number}
        buckets:
          type: array
          description: At most 10 buckets, by reads and writes of their keys.
          items:
            type: object
            required: [bucket, rate, error, share]
            properties:
              <<: *boundedRate
              bucket: {type: string}
              share: {type: number}
        advice:
          type: array
          description: Changes that would relieve a hot key but have a price.
          items:
            type: object
            required: [bucket, change, gain, price, command]
            properties:
              bucket: {type: string}
              change: {type: string, description: The name of the setting.}
              gain: {type: string}
              price: {type: string}
              command: {type: string}
        nodes:
          type: array
          items:
            type: object
            required: [node, answered, requests]
            properties:
              node: {type: string}
              answered: {type: boolean}
              requests: {type: number, description: Reads and writes per second from its clients.}
              note: {type: string, description: Why its clients are not counted or its keys not relieved.}
    Repair:
      type: object
      required: [debt_keys, behind_ms, partitions, in_sync, running, tombstones, nodes]
      properties:
        debt_keys: {type: integer, description: Approximate number of keys known to differ between replicas and not yet repaired.}
        behind_ms: {type: integer, description: How long ago the oldest complete comparison of two replicas began.}
        partitions: {type: integer, description: 'Partitions that are compared, counted at each node that does.'}
        in_sync: {type: integer, description: Those known to be in sync.}
        running: {type: integer, description: Comparisons under way.}
        tombstones: {type: integer, description: 'Deleted keys that wait for a purge, counted at each node.'}
        possible_loss: &possibleLoss
          type: object
          description: Partitions in which an operator has accepted data loss. Entries are permanent. Absent if there are none.
          required: [eventual, strong]
          properties:
            eventual: {type: array, items: {type: integer}, description: 'Partitions of which the last full owner was given up (force_full).'}
            strong: {type: array, items: {type: integer}, description: 'Partitions whose strong buckets were recovered without a majority.'}
        nodes:
          type: array
          items:
            type: object
            required: [node, answered, rate_bytes, partitions, in_sync, debt_keys, behind_ms, running, tombstones, expiring, pairs, omitted_pairs, purges, omitted_purges]
            properties:
              node: {type: string}
              answered: {type: boolean}
              rate_bytes: {type: integer, description: Bytes per second that background work may currently read and send.}
              partitions: {type: integer}
              in_sync: {type: integer}
              debt_keys: {type: integer}
              behind_ms: {type: integer}
              running: {type: integer}
              tombstones: {type: integer}
              expiring: {type: integer}
              pairs:
                type: array
                description: Partitions and peers that are not known to be in sync.
                items:
                  type: object
                  required: [partition, n, peer, state, keys, behind_ms, sent, received]
                  properties:
                    partition: {type: integer}
                    n: {type: integer, description: The n of the buckets being compared.}
                    peer: {type: string}
                    state: {type: string}
                    doing: {type: string}
                    building: {type: boolean, description: This node is filling the peer.}
                    dirty: {type: boolean, description: A complete comparison has been requested.}
                    never: {type: boolean, description: Not compared since the node started.}
                    keys: {type: integer}
                    behind_ms: {type: integer}
                    sent: {type: integer}
                    received: {type: integer}
              omitted_pairs: {type: integer}
              purges:
                type: array
                description: Partitions that have records to purge and whose purge rounds this node leads.
                items:
                  type: object
                  required: [partition, generation, tombstones, expiring]
                  properties:
                    partition: {type: integer}
                    generation: {type: integer, description: Purges so far.}
                    tombstones: {type: integer}
                    expiring: {type: integer}
                    phase: {type: string, description: Phase of the current round.}
                    blocked: {type: string, description: What the round is waiting for.}
                    by: {type: string, description: The node that it is waiting for.}
                    count: {type: integer}
                    for_ms: {type: integer}
              omitted_purges: {type: integer}
    Operation:
      type: object
      required: [id, kind, state, left, moving, bytes_left, rate_bytes]
      properties:
        id: {type: string}
        kind: {type: string, enum: [moves, drain]}
        state: {type: string, enum: [running, paused, done]}
        node: {type: string}
        left: {type: integer, description: Replicas that still have to move.}
        moving: {type: integer, description: Replicas that are moving now.}
        bytes_left: {type: integer, description: Estimated from the average replica size.}
        rate_bytes: {type: integer, description: Bytes per second currently allowed per node; 0 if unknown.}
        eta_ms: {type: integer, description: Estimated time at that rate. Absent while it waits for a node.}
        waiting_for: {type: array, items: {type: string}, description: Nodes that are away and without which it cannot finish. `note` says how to end the wait.}
        note: {type: string}
    Operations:
      type: object
      required: [ring_version, paused, operations, moves]
      properties:
        ring_version: {type: integer}
        paused: {type: boolean, description: An operator has paused new moves.}
        operations: {type: array, items: {$ref: '#/components/schemas/Operation'}}
        moves:
          type: array
          description: Moves in progress.
          items:
            type: object
            required: [partition, to, stage]
            properties:
              partition: {type: integer}
              from: {type: string, description: Absent if the replica is rebuilt from the others.}
              to: {type: string}
              stage: {type: string, enum: [copy, joint, build]}
    Overview:
      type: object
      required: [cluster, activity, latency_bounds_us, refresh_ms]
      properties:
        cluster: {$ref: '#/components/schemas/Cluster'}
        activity:
          type: object
          description: By store id, the data requests that each node has answered since it started. Silent nodes are absent.
          additionalProperties:
            type: object
            required: [uptime_ms, latency]
            properties:
              uptime_ms: {type: integer, format: int64}
              latency: {type: array, items: {type: integer, format: int64}, description: 'Requests in each bin of latency_bounds_us, without trailing zeros.'}
              codes: {type: object, additionalProperties: {type: integer, format: int64}, description: Requests by error code.}
              backup:
                type: object
                description: The last read of a backup through this node.
                required: [bucket, partition, ago_ms]
                properties: {bucket: {type: string}, partition: {type: integer}, ago_ms: {type: integer, format: int64}}
        latency_bounds_us: {type: array, items: {type: integer}, description: The upper bound of each bin.}
        refresh_ms: {type: integer, description: The pause after which to ask again. It grows with the cluster.}
        layout:
          type: object
          description: Absent if there is no ring yet, or if the request names its tag. Empty lists are omitted.
          required: [tag, stores, operations]
          properties:
            tag: {type: string}
            stores:
              type: object
              description: By store id.
              additionalProperties:
                type: object
                required: [safe]
                properties:
                  full: &partitionList {type: array, items: {type: integer}}
                  building: *partitionList
                  primary: *partitionList
                  safe: {type: boolean, description: 'With suffer and why, the result of /v1/cluster/safe-to-stop for this node alone.'}
                  suffer: {type: integer}
                  why: {type: array, items: {type: string}}
            degraded: *partitionList
            below_quorum: *partitionList
            lost: *partitionList
            inactive: {<<: *partitionList, description: Partitions whose strong buckets are not served.}
            operations: {type: array, items: {$ref: '#/components/schemas/Operation'}}
            restores:
              type: array
              items: {type: object, required: [bucket, left], properties: {bucket: {type: string}, left: {type: integer, description: Parts that are not restored yet.}}}
    Cluster:
      type: object
      required: [cluster, ring_version, raft_leader, voters, nodes, partitions, hints, repair]
      properties:
        cluster: {type: string, description: Cluster id.}
        ring_version: {type: integer}
        raft_leader: {type: string, description: Node name; empty while none is known.}
        voters: {type: integer}
        nodes:
          type: array
          items:
            type: object
            required: [name, sid, state, alive, zone, version, boot, api, voter, partitions, keys, bytes, hints, hint_bytes]
            properties:
              name: {type: string}
              sid: {type: string}
              state:
                type: string
                enum: [up, building, starting, refused, suspect, draining, down, stopped, retired]
                description: >-
                  `up`: serves everything it owns. `building`: serves, but some replicas are still being filled and do not count
                  yet. `starting`: running, but not yet answering as an owner. `refused`: the other nodes reject its store, so it
                  serves nothing; see the note. `suspect`: its store is damaged or was rolled back, and serves nothing. `down`:
                  does not answer. `stopped`: shut down gracefully. More states may be added.
              alive: {type: boolean, description: Gossip sees a running process. It may still not be serving.}
              down_since: {type: string, format: date-time, description: 'For `down` and `stopped`, when any node last saw it. Absent if unknown.'}
              zone: {type: string}
              version: {type: string, description: Empty if the node did not answer.}
              boot: {type: integer, description: Registered boot count of the store.}
              api: {type: string}
              voter: {type: boolean, description: Has a vote in the Raft group.}
              partitions: {type: integer, description: Replica lists that hold it.}
              keys: {type: integer, description: 'Live keys that it holds, in buckets of both modes.'}
              bytes: {type: integer, description: Approximate size of the records of eventual buckets.}
              hints: {type: integer, description: Held for others.}
              hint_bytes: {type: integer}
              debt_keys: {type: integer, description: Approximate number of keys known to differ between replicas and not yet repaired.}
              behind_partitions: {type: integer, description: 'Partitions in which it has yet to catch up after a restart, a pause or a cut. Absent if there are none.'}
              silent: {type: boolean, description: 'It has not been found down, but did not answer. Its figures are unknown, not zero.'}
              room_bytes: {type: integer, description: 'Free disk space that moves may use: all but the reserve and a tenth of the size that the store could reach. Absent if not reported.'}
              disk_bytes: {type: integer, description: Size of its store on disk.}
              dead_bytes: {type: integer, description: 'The part of `disk_bytes` that held deleted or overwritten data when last counted; the rest is live.'}
              open: {type: boolean, description: Other machines can use the node without credentials.}
              trust:
                type: object
                description: What the node has loaded from its trust directory, as fingerprints. Absent if it has none.
                required: [certificate, expires, issuer, authorities, gossip_keys]
                properties:
                  certificate: {type: string}
                  expires: {type: string, format: date-time}
                  issuer: {type: string}
                  authorities: {type: array, items: {type: string}}
                  gossip_keys: {type: array, items: {type: string}, description: The node sends with the first.}
                  plain_peers: {type: array, items: {type: string}, description: Nodes that it is connected to without TLS.}
                  problem: {type: string, description: Why the files on disk are not in use.}
              reclaiming: {type: boolean, description: The store is rewriting data to give space back.}
              repair_rate_bytes: {type: integer, description: Bytes per second currently allowed for moves and repair.}
              tasks:
                type: array
                description: Its background tasks that have unfinished work.
                items:
                  type: object
                  required: [name, jobs, done, left, still_ms]
                  properties:
                    name: {type: string}
                    jobs: {type: integer, description: Due and unfinished.}
                    done: {type: integer, description: 'Since the node started, in keys, log entries or bytes.'}
                    left: {type: integer, description: 'An estimate, in the same unit.'}
                    still_ms: {type: integer, description: The longest time for which one of the jobs has made no progress.}
                    stalled: {type: boolean, description: That is five minutes or more.}
                    partition: {type: integer, description: The partition of that job.}
                    waits_for: {type: string, description: 'The node that holds it up, if known.'}
              note: {type: string}
              testing: {type: array, items: {type: string}, description: Test-only options enabled on this node. Must be empty in production.}
        testing: {type: array, items: {type: string}, description: 'Test-only options of all nodes, prefixed by node name, such as `n1 peer-via`.'}
        partitions:
          type: object
          required: [total, ok, degraded, below_quorum, lost]
          properties:
            total: {type: integer}
            ok: {type: integer, description: Every owner serves it and holds it in full.}
            degraded: {type: integer, description: 'Not all owners serve it, but a quorum does.'}
            below_quorum: {type: integer, description: 'Some owners serve it, but not a quorum.'}
            lost: {type: integer, description: No full owner serves it.}
        strong:
          type: object
          description: Absent until the first strong bucket is created.
          required: [partitions, active, inactive]
          properties:
            partitions: {type: integer, description: Partitions that strong buckets use.}
            active: {type: integer, description: 'Those with a live, active primary and a majority of their members.'}
            inactive:
              type: array
              description: The first 64 inactive partitions.
              items:
                type: object
                required: [id, epoch, primary, why]
                properties:
                  id: {type: integer}
                  epoch: {type: integer}
                  primary: {type: string, nullable: true}
                  why: {type: string}
        possible_loss: *possibleLoss
        trust_mode: {type: string, enum: ['off', accept, require], description: 'With `accept`, some nodes speak TLS but plain callers are still served.'}
        stores_left: {type: integer, description: How many more stores the cluster can admit in its life. Absent while that is more than 256.}
        foreign_clusters:
          type: array
          description: Other clusters whose nodes were refused in the last two minutes. Absent if there are none.
          items:
            type: object
            required: [cluster, node, address]
            properties:
              cluster: {type: string, description: Its id.}
              node: {type: string, description: Its most recently seen node.}
              address: {type: string}
              seen_by: {type: array, items: {type: string}, description: Nodes of this cluster.}
        hints:
          type: object
          required: [pending, bytes, dirty_partitions]
          properties:
            pending: {type: integer}
            bytes: {type: integer}
            dirty_partitions: {type: integer, description: Partitions in which a store missed writes that could not be kept as hints. They are compared in full once it is back.}
        waiting: {type: string, description: Why there is no ring yet.}
        repair:
          type: object
          required: [debt_keys]
          properties: {debt_keys: {type: integer}}
    Check:
      type: object
      required: [name, ok]
      properties:
        name: {type: string}
        ok: {type: boolean}
        detail: {type: string}
    Problem:
      type: object
      required: [type, title, status, detail, instance, code, retryable]
      properties:
        type: {type: string}
        title: {type: string}
        status: {type: integer}
        detail: {type: string, description: A one-sentence explanation. Never contains a key or a value.}
        instance: {type: string}
        code:
          type: string
          enum: [invalid_argument, unknown_parameter, context_invalid, digest_mismatch, unauthenticated, permission_denied, key_not_found, bucket_not_found,
            not_found, method_not_allowed, unsupported_media, siblings, conflict, sibling_limit, limit_reached, idempotency_in_flight, idempotency_expired, precondition_failed,
            value_too_large, key_too_long, not_owner, conditional_needs_strong, atomic_needs_tag, quorum_impossible, idempotency_mismatch, not_supported, rate_limited,
            hot_key_throttled, overloaded, draining, starting, quorum_unavailable, primary_unavailable, stale_replica, read_quorum_timeout,
            write_quorum_timeout, replica_failure, primary_changed, insufficient_storage, internal, clock_skew]
        outcome: {type: string, enum: [not_applied, applied, unknown], description: 'The fate of this attempt. not_applied says nothing about earlier attempts.'}
        retryable: {type: boolean}
        retry_after_ms: {type: integer, minimum: 1}
        quorum:
          type: object
          required: [n, need, acks, owners, fallbacks, failed]
          properties:
            n: {type: integer}
            need: {type: integer}
            acks: {type: integer}
            owners: {type: integer}
            fallbacks: {type: integer}
            failed:
              type: array
              items:
                type: object
                required: [node, reason]
                properties:
                  node: {type: string}
                  reason: {type: string}
        ring_version: {type: integer}
        epoch: {type: integer}
        partition: {type: integer}
        owners: *nodeNames
        etag: {type: string, description: 'The current version, with precondition_failed and siblings.'}
        operation: {type: integer, minimum: 0, description: 'The operation of an atomic batch that was refused, counted from 0.'}
        context: {$ref: '#/components/schemas/Token'}
        siblings: {type: array, minItems: 2, items: {$ref: '#/components/schemas/Sibling'}, description: 'The values of a read that found several, newest first.'}
        checks: {type: array, items: {$ref: '#/components/schemas/Check'}, description: 'The readiness checks, when /readyz returns starting.'}
