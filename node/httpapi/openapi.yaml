openapi: 3.0.3
info:
  title: quorate
  version: "1"
  description: |
    A distributed key-value store. Any node takes any request and forwards by itself; data requests are never
    answered with a redirect.

    `/v1` changes by addition only. Values are raw bytes and keep their Content-Type; JSON is for control and lists.

    **Keys** are 1 to 1,024 bytes, any bytes: everything after `/{bucket}/`, percent-encoded once. Slashes need no
    escape, and paths are not cleaned: `a//b` and `..` are keys (curl needs `--path-as-is`, browsers collapse dots).
    Where a client cannot send a key, it leaves the path's key out and gives `?key64=` (base64url); the slash before
    the missing key may be left out too.

    **Choosing.** Query parameter beats header beats bucket default. A query parameter that the route does not have
    is refused (`unknown_parameter`), as is one that stands twice.

    **Bodies.** JSON bodies are `application/json`; no Content-Type, and the form type that `curl -d` sends of itself,
    are taken as JSON too. Members that a route does not have are refused. Writes that a browser sends from a page of
    another origin are 403.

    **Hosts.** A node on loopback, and any node with `--allowed-hosts`, refuses (403) requests whose Host is neither an IP
    address nor localhost nor a name that was allowed; `/livez` and `/readyz` answer all. No web page reaches it by a name
    that is made to point at it.

    **Receipts.** `Quorate-Receipt` says what really happened: `n` owners the key has, `need` asked for, `acks`
    distinct stores that counted, of which `owners` and `fallbacks` (stand-ins that hold a hint), and `synced`, stores
    that had fsynced before they acknowledged. In a strong bucket `n` are the members of the partition and `need` is a
    majority of them.

    **Strong buckets** (`mode: strong`) are linearizable per key. Writes go through the partition's one primary and are
    acknowledged once a majority has synced them. The ETag is the version, `"incarnation.epoch.index"`: it grows with
    every write of the partition and is never used twice, so it serves as a fencing token. `If-Match` (an ETag, several,
    or `*`: the key holds something) and `If-None-Match: *` (it holds nothing) compare and set; what does not hold is 412
    with the current ETag, if there is one. Weak ETags match nothing; both headers at once are 400. A retry with the same
    `Idempotency-Key` acts once and gets the first answer, within ten minutes of its stamp. Reads say
    `consistency`: `leader` (default), `lease` (as `leader`, without asking anybody where the primary holds a lease), `quorum`, `replica`,
    which are all linearizable, or `stale`, which is labelled.
    r, w, pw, sloppy, and consistency on a write are refused (400), a ttl is 422 not_supported, causal tokens are
    refused (`context_invalid`); `resolve=newest` changes nothing. While a partition has no active primary, requests
    wait for one until their deadline (503 primary_unavailable: not applied).

    **Contexts.** In an eventual bucket every answer that shows what a key holds has a `Quorate-Context`, a 404 too: it covers
    exactly what was seen, nothing at all included. A write that carries it replaces just that; what others wrote
    meanwhile stays beside it as a sibling. A write without one replaces what its coordinating owner holds.

    **Errors** are `application/problem+json`. `outcome` tells the fate of a write: `not_applied`, `applied` or
    `unknown`. An `unknown` may be retried with the same `Idempotency-Key` or the same `Quorate-Context`.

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
    | conditional_needs_strong, quorum_impossible, idempotency_mismatch, not_supported | 422 | not_applied | no |
    | rate_limited, hot_key_throttled | 429 | not_applied | yes |
    | internal | 500 | unknown | maybe |
    | overloaded, draining, starting, quorum_unavailable, primary_unavailable, clock_skew | 503 | not_applied | yes |
    | stale_replica | 503 | - | yes |
    | replica_failure, primary_changed | 503 | unknown | yes |
    | read_quorum_timeout | 504 | - | yes |
    | write_quorum_timeout | 504 | unknown | yes |
    | insufficient_storage | 507 | not_applied | no |

    What is no HTTP request in good form is `invalid_argument` too (a malformed escape in the path, a missing Host), with the
    status that HTTP has for it where there is one: 417, 431, 501, 505.
servers:
  - url: /
tags:
  - {name: data, description: Keys and values.}
  - {name: buckets, description: Named sets of keys with one mode and its defaults.}
  - {name: cluster, description: Who owns what and how it is.}
  - {name: node, description: Probes and metrics of one node.}
  - {name: reserved, description: Places kept for what comes later; 422 not_supported until then.}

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
        Asks r owners, joins what they hold, and answers with the one live value, or with 409 `siblings` and all of them,
        whatever If-None-Match says. A key without a live value is 404. Never 404 for lack of replies.
        In a strong bucket there is one value or none. `If-Match` that does not hold is 412 there.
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
          description: The value. With `resolve=newest` the newest of several, and a context that covers all.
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
          content: &value {application/octet-stream: {schema: {type: string, format: binary}}}
        '304':
          description: The version is one of those in If-None-Match.
          headers: *replyHeaders
        '400': &e400 {$ref: '#/components/responses/BadRequest'}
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
        With Quorate-Context it overwrites exactly what the client saw. Without one it replaces what the coordinating
        owner holds; siblings then come only from concurrent coordinators. The body is kept byte for byte;
        Content-Encoding and Content-Range are refused. Nothing is written of a body that ends early.
        In a strong bucket it replaces what is there, under If-Match and If-None-Match if they hold.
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
        '401': &e401 {$ref: '#/components/responses/Unauthorized'}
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
        Idempotent. With Quorate-Context it deletes exactly what the client saw; without one it first reads from r owners and
        covers what they hold. If all of them hold nothing, nothing is written. In a strong bucket If-Match deletes just
        the version it names.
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
    description: The same for a key that stands in key64.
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
    description: The same for a key that stands in key64.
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
        One ordered page over all partitions, read from one replica of each and labelled so (`r: 1`). `complete: false`:
        some partition could not be read, its keys are missing. With `Accept: application/x-ndjson` all keys are
        streamed, one JSON object a line; the last line is `{"end":true,"complete":...}`, so that a cut stream shows.
        With `values=true` a page may end early; go on with its cursor. In a strong bucket a list shows what one replica of
        each partition has applied, which is `stale`; rows have no `hlc`.
      parameters:
        - {$ref: '#/components/parameters/prefix'}
        - {$ref: '#/components/parameters/start'}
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
        Each key is read on its own; the results stand in the order of `keys`, then `keys64`. The deadline holds for the node's
        work on the whole. Large answers are sent while the node still reads. Keys behind the first 32 MiB of values, and those
        for whose values the node has no memory at the moment, have status 503 `overloaded`: ask for them again.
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
          description: A result for each.
          headers: *localHeaders
          content:
            application/json: {schema: {$ref: '#/components/schemas/BatchReply'}}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '413': *e413
        '415': *e415
        '422': *e422
        '429': *e429
        '500': *e500
        '503': *e503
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
        Not atomic: each operation has the fate its result tells, as if it had been sent alone. Those on one key are done in
        the order in which they stand, others in none. The deadline holds for the whole. An Idempotency-Key covers every operation, each by its place; `idempotency_key` is one
        operation's own. In a strong bucket operations have conditions: `if_match`, `if_none_match`.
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
      summary: Read a counter of a strong bucket
      description: A key that holds something else than a counter is 409 conflict. In an eventual bucket 422 not_supported.
      parameters:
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
      summary: Add to a counter of a strong bucket
      description: |
        Atomic; a key that holds nothing counts as 0. 409 conflict where the key holds something else than a counter, and where
        the counter would leave 64 bits. With an Idempotency-Key a retry acts once.
      parameters:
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
                delta: {type: integer, format: int64, description: May be below 0.}
      responses: {<<: *writeResponses, '200': *counterReply}
  /v1/counter/{bucket}/:
    description: The same for a key that stands in key64.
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
      summary: What every owner and hint holder has of a key
      description: Repairs nothing and is never 404. A row for each owner of the bucket's n, unreachable ones included.
      responses:
        '200':
          description: A row for each replica.
          headers: *localHeaders
          content:
            application/json: {schema: {$ref: '#/components/schemas/Inspect'}}
        '400': *e400
        '403': *e403
        '404': *e404
        '405': *e405
        '414': *e414
        '422': *e422
        '500': *e500
        '503': *e503
        '504': *e504
    head: {<<: *inspect, operationId: headInspect}
  /v1/inspect/{bucket}/:
    description: The same for a key that stands in key64.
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
      summary: All buckets, by name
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
        '403': *e403
        '405': *e405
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
        '500': *e500
        '503': *e503
        '504': *e504
  /v1/buckets/{bucket}:
    parameters:
      - $ref: '#/components/parameters/bucketPath'
    get: &bucket
      tags: [buckets]
      operationId: getBucket
      summary: One bucket
      responses:
        '200': {description: The bucket., headers: *localHeaders, content: *bucketContent}
        '400': *e400
        '403': *e403
        '404': *e404
        '405': *e405
        '422': *e422
        '503': *e503
    head: {<<: *bucket, operationId: headBucket}
    patch:
      tags: [buckets]
      operationId: patchBucket
      summary: Change n, r, w, sloppy or ttl_ms
      description: |
        mode and conflict are fixed at creation, and n of a strong bucket follows the ring: 422 not_supported. A new n is
        answered once it is committed; the data follows partition by partition, and `resizing` counts those that are left.
        409 conflict while n of another bucket is changing, and for an r or w above what all keys have now.
      parameters: [*timeout]
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/BucketPatch'}}
      responses: &changeResponses
        '200': {description: The bucket as it is now., headers: *localHeaders, content: *bucketContent}
        '400': *e400
        '401': *e401
        '403': *e403
        '404': *e404
        '405': *e405
        '409': *e409
        '413': *e413
        '415': *e415
        '422': *e422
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
        '500': *e500
        '503': *e503
        '504': *e504

  /v1/cluster:
    get: &cluster
      tags: [cluster]
      operationId: getCluster
      summary: The cluster on one screen
      responses:
        '200':
          description: As this node sees it, with what every live node answered.
          headers: *localHeaders
          content:
            application/json: {schema: {$ref: '#/components/schemas/Cluster'}}
        '400': *e400
        '403': *e403
        '405': *e405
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
        '403': *e403
        '405': *e405
        '503': *e503
    head: {<<: *ring, operationId: headRing}
  /v1/cluster/locate:
    get: &locate
      tags: [cluster]
      operationId: locate
      summary: Who holds a key, whether it exists or not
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
        '403': *e403
        '404': *e404
        '405': *e405
        '414': *e414
        '422': *e422
        '503': *e503
    head: {<<: *locate, operationId: headLocate}
  /v1/hints:
    get: &hints
      tags: [cluster]
      operationId: hints
      summary: What is kept for stores that could not be reached
      description: A row for each store that something is kept for, or that must be compared in full because something was not.
      parameters:
        - {name: partition, in: query, description: Of this partition only., schema: {type: integer, minimum: 0}}
      responses:
        '200':
          description: As the live nodes have it, up to a second old.
          headers: *localHeaders
          content:
            application/json: {schema: {$ref: '#/components/schemas/Hints'}}
        '400': *e400
        '403': *e403
        '405': *e405
        '503': *e503
    head: {<<: *hints, operationId: headHints}
  /v1/cluster/primaries:
    post:
      tags: [cluster]
      operationId: movePrimary
      summary: Hand a partition's primary over to another of its members
      description: |
        A hand-over without a gap that a client would notice: the next primary begins once it has all that is committed.
        GET /v1/cluster/ring shows when it is done. Asking again does no harm.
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
          description: Asked; a partition that the node leads already needs nothing.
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
                  epoch: {type: integer, description: Of the configuration before the move.}
        '400': *e400
        '401': *e401
        '403': *e403
        '405': *e405
        '413': *e413
        '415': *e415
        '500': *e500
        '503': *e503
        '504': *e504

  /v1/cluster/recover:
    post:
      tags: [cluster]
      operationId: recoverStrong
      summary: Go on with what is left of strong partitions that have lost a majority of their members
      description: |
        The last resort of an operator: the log of one or two members that answer becomes all there is, under a new
        incarnation. What was acknowledged may be gone, which is shown for ever; ETags from before are never given again.
        Without apply it is a plan and changes nothing. It is refused while a majority of the members can be reached.

        Where the Raft group has lost the majority of its voters, it is about the whole cluster: `cluster` says what each store
        holds, and apply founds the group anew with the newest copies.
      requestBody:
        description: Without a body a plan for every partition that needs it.
        content:
          application/json:
            schema:
              type: object
              properties:
                partitions: {type: array, items: {type: integer, minimum: 0}, description: 'Only these; without it all that need it.'}
                from: {type: array, maxItems: 2, items: {type: string}, description: 'Nodes whose logs go on; without it the furthest that answer.'}
                apply: {type: boolean}
      responses:
        '200':
          description: What would be done, or was.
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
                        epoch: {type: integer, description: Of the strong configuration before.}
                        incarnation: {type: integer, description: The present one; the next one begins.}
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
                                description: Where its log ends; null where it did not say.
                                required: [epoch, index, commit, full]
                                properties:
                                  epoch: {type: integer}
                                  index: {type: integer}
                                  commit: {type: integer, description: Known there to be committed.}
                                  full: {type: boolean, description: 'False: it is damaged and cannot be gone by.'}
                        from: {type: array, items: {type: string}}
                        primary: {type: string}
                        gives_up: {type: array, items: {type: string}, description: Members whose word counts no more; they come back with an empty directory only.}
                        empty: {type: boolean, description: 'Nobody has a log: it begins without keys.'}
                  cluster:
                    type: object
                    description: Only where the Raft group has lost the majority of its voters; `partitions` and `refused` are empty then.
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
                            ring_version: {type: integer, description: 'The newest that its directory has: the higher, the newer it is.'}
                            keys: {type: integer, description: Of eventual buckets.}
                            bytes: {type: integer}
                            log:
                              type: object
                              nullable: true
                              description: The newest position in its logs of strong partitions.
                              required: [epoch, index, commit, full]
                              properties: {epoch: {type: integer}, index: {type: integer}, commit: {type: integer}, full: {type: boolean}}
                      possible_loss: {type: array, items: {type: integer}, description: Partitions whose eventual buckets may lack something.}
                      possible_loss_strong: {type: array, items: {type: integer}, description: The same of strong buckets.}
                      partitions: {type: integer, description: In all.}
                  refused: &lossRefused
                    type: array
                    description: Partitions that were named and do not need it, or for which it cannot be done like that.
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
        '500': *e500
        '503': *e503
        '504': *e504

  /v1/cluster/safe-to-stop:
    get: &safeToStop
      tags: [cluster]
      operationId: safeToStop
      summary: Whether everything is served while some nodes are stopped
      parameters:
        - {name: nodes, in: query, required: true, description: 'Node names, with commas between them.', schema: {type: string, minLength: 1}}
      responses:
        '200':
          description: Yes, or no with the partitions that would suffer.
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
                  why: {type: array, items: {type: string}, description: What else speaks against it.}
                  until: {type: array, items: {type: string}, description: 'Nodes that have to serve in full first. None, and not safe: there are too few nodes.'}
        '400': *e400
        '403': *e403
        '404': *e404
        '405': *e405
        '503': *e503
    head: {<<: *safeToStop, operationId: headSafeToStop}
  /v1/cluster/replicas:
    post:
      tags: [cluster]
      operationId: setReplicas
      summary: Change how many replicas a partition has
      description: |
        Lists grow, or get shorter, one store at a time while clients read and write. Buckets that have all replicas go on having all;
        the others keep their n. Refused (409) where there are fewer nodes, or a bucket needs more.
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
          description: It has begun, or is so already.
          headers: *localHeaders
          content:
            application/json:
              schema:
                type: object
                required: [replicas]
                properties:
                  replicas: {type: integer}
                  becomes: {type: integer, description: 'What it is to be, while lists are still longer.'}
        '400': *e400
        '403': *e403
        '405': *e405
        '409': *e409
        '413': *e413
        '415': *e415
        '422': *e422
        '500': *e500
        '503': *e503
        '504': *e504
  /v1/cluster/plans:
    post:
      tags: [cluster]
      operationId: makePlan
      summary: What would move, and what it would cost
      description: Nothing is changed. POST /v1/cluster/plans/{id}:apply with `If-Match` and the plan's `ring_version` carries it out.
      requestBody:
        description: Without a body the plan for the nodes as they are.
        content:
          application/json:
            schema:
              type: object
              properties:
                drain: {type: array, items: {type: string}, description: Nodes that are to be emptied.}
                fewer_zones: {type: boolean, description: Partitions may end in fewer zones than now.}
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
                        from: {type: string, description: 'Absent: the list grows, or the replica is built by the others.'}
                        to: {type: string}
                  bytes: {type: integer, description: 'About, by the average partition of each node.'}
                  rate_bytes: {type: integer, description: 'A second, that a node may use for it now; 0: not known.'}
                  takes_ms: {type: integer, description: At that rate.}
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
                        room_worst_bytes: {type: integer, nullable: true, description: 'The least disk space beyond the reserve that it has on the way; null: it did not say.'}
                  fewer_zones: {type: integer, description: Partitions that end in fewer zones.}
                  exposed: {type: integer, description: Partitions that end without a quorum if one more node is lost. There are no others on the way.}
                  refused: {type: string, nullable: true, description: Why it cannot be carried out.}
        '400': *e400
        '403': *e403
        '404': *e404
        '405': *e405
        '413': *e413
        '415': *e415
        '422': *e422
        '503': *e503
  /v1/cluster/plans/{id}:
    description: With the action in the id, as in `plans/ID:apply`.
    parameters: [&id {name: id, in: path, required: true, schema: {type: string}}]
    post:
      tags: [cluster]
      operationId: applyPlan
      summary: Carry a plan out
      description: It is refused where the ring has changed so that another plan would be made for it.
      parameters:
        - *timeout
        - {name: If-Match, in: header, required: true, description: The plan's ring_version., schema: {type: string}}
      responses:
        '202':
          description: It has begun.
          headers: *localHeaders
          content: &operationsContent
            application/json: {schema: {$ref: '#/components/schemas/Operations'}}
        '400': *e400
        '403': *e403
        '404': *e404
        '405': *e405
        '409': *e409
        '412': *e412
        '422': *e422
        '500': *e500
        '503': *e503
        '504': *e504
  /v1/operations:
    get: &operations
      tags: [cluster]
      operationId: listOperations
      summary: What moves between nodes, and how far it is
      responses:
        '200':
          description: '`moves` stands for all moves together, `drain-NODE` for a node that is emptied.'
          headers: *localHeaders
          content: *operationsContent
        '400': *e400
        '403': *e403
        '405': *e405
        '503': *e503
    head: {<<: *operations, operationId: headOperations}
  /v1/operations/{id}:
    description: With the action in the id, as in `operations/moves:pause`.
    parameters: [*id]
    get: &operation
      tags: [cluster]
      operationId: getOperation
      summary: One of them
      responses:
        '200':
          description: As it is.
          headers: *localHeaders
          content:
            application/json: {schema: {$ref: '#/components/schemas/Operation'}}
        '400': *e400
        '403': *e403
        '404': *e404
        '405': *e405
        '503': *e503
    head: {<<: *operation, operationId: headOperation}
    post:
      tags: [cluster]
      operationId: changeOperation
      summary: Pause, resume or cancel
      description: |
        `moves:pause`: no further move begins, those on their way end. `moves:resume`: they begin again. `moves:cancel`: those on
        their way are given up too, and the replicas stay where they are. `drain-NODE:cancel` is the same as `nodes/NODE:undrain`.
      parameters: [*timeout]
      responses:
        '200':
          description: Done.
          headers: *localHeaders
          content: *operationsContent
        '400': *e400
        '403': *e403
        '404': *e404
        '405': *e405
        '409': *e409
        '422': *e422
        '500': *e500
        '503': *e503
        '504': *e504
  /v1/nodes/{id}:
    description: A node's name with the action, as in `nodes/n1:drain`.
    parameters: [*id]
    post:
      tags: [cluster]
      operationId: changeNode
      summary: Drain a node, take that back, or remove it
      description: |
        `drain`: its replicas move to other nodes while it serves; refused where these cannot take them, or while another node drains. `undrain`: it keeps what
        it has and takes its share again. `decommission`: a drained node leaves the cluster for good, and its process ends; so does a lost
        one, with accept_loss.
      parameters: [*timeout]
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                fewer_zones: {type: boolean, description: 'With drain: partitions may end in fewer zones than now.'}
                accept_loss: {type: boolean, description: 'With decommission of a lost node: what only it has may be lost.'}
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
                  operation: {type: string, description: The operation that shows how it goes.}
        '202': {<<: *nodeChanged, description: It has begun.}
        '400': *e400
        '403': *e403
        '404': *e404
        '405': *e405
        '409': *e409
        '413': *e413
        '415': *e415
        '422': *e422
        '500': *e500
        '503': *e503
        '504': *e504

  /v1/repair:
    get: &repair
      tags: [cluster]
      operationId: getRepair
      summary: How far replicas are alike, and what purges of deleted keys wait for
      responses:
        '200':
          description: As the live nodes have it. The worst hundred rows of a node stand there, and how many are left out.
          headers: *localHeaders
          content:
            application/json: {schema: {$ref: '#/components/schemas/Repair'}}
        '400': *e400
        '403': *e403
        '405': *e405
        '503': *e503
    head: {<<: *repair, operationId: headRepair}
    post:
      tags: [cluster]
      operationId: startRepair
      summary: Compare replicas now
      description: |
        Asks the live owners for complete comparisons that begin from now on. There is no need to: they go on all the
        time, the most endangered partitions first.

        With force_full it is an operator's last resort instead, for partitions of which no full owner answers: those that
        do not are given up, and the replicas that were being filled become full as they are. What was acknowledged may be
        gone, and deleted keys may come back, which is shown for ever. Without apply it is a plan and changes nothing.
      requestBody:
        description: Without a body, or without its member, all partitions.
        content:
          application/json:
            schema:
              type: object
              properties:
                partition: {type: integer, minimum: 0}
                force_full: {type: boolean}
                partitions: {type: array, items: {type: integer, minimum: 0}, description: 'With force_full: only these; without it all that need it.'}
                apply: {type: boolean, description: 'With force_full: do it.'}
      responses:
        '200':
          description: 'With force_full: what would be done, or was.'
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
                        n: {type: integer, description: Of its first n owners none is full that answers.}
                        gives_up:
                          type: array
                          items:
                            type: object
                            required: [node, state, answers]
                            properties:
                              node: {type: string}
                              state: {type: string}
                              answers: {type: boolean}
                        full: {type: array, items: {type: string}, description: 'Nodes that become full; none: the first new store begins empty.'}
                  refused: *lossRefused
        '202':
          description: Asked; GET shows how it goes.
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
        '500': *e500
        '503': *e503
        '504': *e504

  /livez:
    get: &livez
      tags: [node]
      operationId: livez
      summary: The process answers
      parameters: [&verbose {$ref: '#/components/parameters/verbose'}]
      responses:
        '200':
          description: It does.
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
      summary: The node may be given requests
      parameters:
        - *verbose
        - {name: sync, in: query, description: 'Ready only once the node also holds everything that it owns: then the next one may be restarted.', allowEmptyValue: true, schema: {type: string, enum: ['true', 'false', '']}}
      responses:
        '200':
          description: It may.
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
        '403': *e403
        '405': *e405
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
        '403': *e403
        '405': *e405
        '503': *e503
    head: {<<: *openapi, operationId: headOpenapi}

  /v1/watch/{bucket}:
    parameters: [{$ref: '#/components/parameters/bucketPath'}]
    get: &reserved
      tags: [reserved]
      operationId: watch
      summary: Reserved
      responses: &reservedResponses
        '403': *e403
        '400': *e400
        '405': *e405
        '422': *e422
        '503': *e503
    head: {<<: *reserved, operationId: headWatch}
  /v1/hotkeys:
    get: {<<: *reserved, operationId: hotkeys}
    head: {<<: *reserved, operationId: headHotkeys}
  /v1/snapshots:
    get: {<<: *reserved, operationId: snapshots}
    head: {<<: *reserved, operationId: headSnapshots}
  /console:
    get: {<<: *reserved, operationId: consoleRoot}
    head: {<<: *reserved, operationId: headConsoleRoot}
  /console/{page}:
    parameters: [{name: page, in: path, required: true, schema: {type: string}}]
    get: {<<: *reserved, operationId: console}
    head: {<<: *reserved, operationId: headConsole}

components:
  parameters:
    bucketPath: {name: bucket, in: path, required: true, schema: {$ref: '#/components/schemas/BucketName'}}
    key: {name: key, in: path, required: true, description: '1 to 1,024 bytes, percent-encoded once; slashes may stand as they are.', schema: {type: string, minLength: 1}}
    key64: {name: key64, in: query, required: true, description: The key as base64url., schema: {type: string, minLength: 2, pattern: '^[A-Za-z0-9_-]+=*$'}}
    r: {name: r, in: query, description: Owners that must answer. Beyond n is 422 quorum_impossible., schema: {type: integer, minimum: 1}}
    w: {name: w, in: query, description: Stores that must have synced. Beyond n is 422 quorum_impossible., schema: {type: integer, minimum: 1}}
    pw: {name: pw, in: query, description: 'How many of the w must be owners, not fallbacks; default 0.', schema: {type: integer, minimum: 0}}
    ttl: {name: ttl, in: query, description: 'Time to live, a duration with its unit such as 90s or 24h, measured by the median of the members'' clocks. 0 or 100 years: for ever; default the bucket''s.', schema: {type: string, pattern: '^([0-9.]+(ms|s|m|h)|0$)'}}
    sloppy: {name: sloppy, in: query, description: Fallbacks may count; default the bucket's., schema: {type: string, enum: ['true', 'false']}}
    consistencyQuery: {name: consistency, in: query, description: 'Eventual buckets: one, quorum, all or a number sets r on a read and w on a write to one, a majority, all owners there are, or that many. Reads of strong buckets: leader, lease, quorum, replica or stale.', schema: {$ref: '#/components/schemas/Consistency'}}
    consistencyHeader: {name: Quorate-Consistency, in: header, description: As the query parameter., schema: {$ref: '#/components/schemas/Consistency'}}
    resolve: {name: resolve, in: query, description: 200 with the newest value instead of 409., schema: {type: string, enum: [newest]}}
    prefix: {name: prefix, in: query, description: Keys that begin with these bytes., schema: {type: string}}
    start: {name: start, in: query, description: The first key wanted., schema: {type: string}}
    limit: {name: limit, in: query, description: 'Keys at most: 1 to 1,000 for a page (default 100), any number for a stream (default all).', schema: {type: integer, minimum: 1}}
    cursor: {name: cursor, in: query, description: From the page before., schema: {type: string}}
    values: {name: values, in: query, description: Values too., allowEmptyValue: true, schema: {type: string, enum: ['true', 'false', '']}}
    verbose: {name: verbose, in: query, description: List the checks., allowEmptyValue: true, schema: {type: string, enum: ['true', 'false', '']}}
    timeout: {name: Quorate-Timeout, in: header, description: 'Deadline, carried to the replicas: a duration such as 250ms, at most 60s; default 2s (10s for ring changes).', schema: {type: string, pattern: '^[0-9.]+(ns|us|µs|ms|s|m)'}}
    clientRing: {name: Quorate-Ring, in: header, description: The newest ring version the client has seen., schema: {type: integer, minimum: 0}}
    route: {name: Quorate-Route, in: header, description: '`owner`: answer 421 rather than forward.', schema: {type: string, enum: [owner]}}
    context: {name: Quorate-Context, in: header, description: What the client saw of this key; from an earlier answer., schema: {$ref: '#/components/schemas/Token'}}
    readAfter: {name: Quorate-Read-After, in: header, description: 'The answer must include this context, else 503 stale_replica.', schema: {$ref: '#/components/schemas/Token'}}
    idempotencyKey: {name: Idempotency-Key, in: header, description: 'A UUID of version 7, or `<unix_ms>-<random>`. A retry with the same key and bytes shows as one value; in strong buckets it acts once, within ten minutes of the time in the key.', schema: {type: string, maxLength: 256, pattern: '^([0-9]{1,15}-.+|[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-7[0-9a-fA-F]{3}-[89abAB][0-9a-fA-F]{3}-[0-9a-fA-F]{12})$'}}
    contentDigest: {name: Content-Digest, in: header, description: 'RFC 9530, sha-256 or sha-512; a body that does not match is 400 digest_mismatch.', schema: {type: string}}
    ifMatch: {name: If-Match, in: header, description: 'ETags, or * for any value. Strong buckets only (422 conditional_needs_strong).', schema: {type: string}}
    ifNoneMatch: {name: If-None-Match, in: header, description: '304 on a read; on a write *, the key must hold nothing, in strong buckets only (422 conditional_needs_strong).', schema: {type: string}}

  headers:
    ETag: {description: 'The version, strong.', required: true, schema: {type: string, pattern: '^"([0-9a-f]+|\d+\.\d+\.\d+)"$'}}
    Receipt: {description: What really happened., required: true, schema: {type: string, pattern: '^n=\d+, need=\d+, acks=\d+, owners=\d+, fallbacks=\d+, synced=\d+$'}}
    Context: {description: Token to pass back with the next write or as Quorate-Read-After. Eventual buckets only., schema: {$ref: '#/components/schemas/Token'}}
    Consistency: {description: 'How the read of a strong bucket was done: leader too, if lease was asked for and there was none.', schema: {type: string, enum: [leader, lease, quorum, replica, stale]}}
    Stale: {description: 'With consistency stale: the log index of the state that the answer shows.', schema: {type: string, pattern: '^applied=\d+$'}}
    Siblings: {description: 'Concurrent values, when above 1.', schema: {type: integer, minimum: 2}}
    Ring: {description: Ring version; absent until the ring is known., schema: {type: integer, minimum: 1}}
    Epoch: {description: The partition's epoch., required: true, schema: {type: integer, minimum: 0}}
    Partition: {description: The key's partition., required: true, schema: {type: integer, minimum: 0}}
    ServedBy: {description: Name of the node that coordinated., required: true, schema: {type: string, minLength: 1}}
    RequestId: {description: 32 hex digits. Follows from the Idempotency-Key and the bytes where there is one., required: true, schema: {type: string, pattern: '^[0-9a-f]{32}$'}}
    RetryAfter: {description: Seconds. Only where a whole second or more is meant; retry_after_ms always says how long., schema: {type: integer, minimum: 1}}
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
    Unauthorized: {<<: *problemResponse, description: 'unauthenticated (reserved)'}
    Forbidden: {<<: *problemResponse, description: 'permission_denied: a browser sent a write from a foreign origin, or the request names a host that is not allowed'}
    NotFound: {<<: *problemResponse, description: 'key_not_found (with a Quorate-Context in an eventual bucket), bucket_not_found, not_found'}
    MethodNotAllowed: {<<: *problemResponse, description: method_not_allowed, headers: {<<: *problemHeaders, Allow: {$ref: '#/components/headers/Allow'}}}
    Conflict: {<<: *problemResponse, description: 'conflict, sibling_limit, limit_reached, idempotency_in_flight, idempotency_expired'}
    PreconditionFailed: {<<: *problemResponse, description: 'precondition_failed, with the current ETag if the key holds something (strong buckets)', headers: {<<: *problemHeaders, ETag: {schema: {type: string, pattern: '^"\d+\.\d+\.\d+"$'}}}}
    TooLarge: {<<: *problemResponse, description: value_too_large}
    KeyTooLong: {<<: *problemResponse, description: key_too_long}
    UnsupportedMedia: {<<: *problemResponse, description: unsupported_media}
    NotOwner: {<<: *problemResponse, description: 'not_owner, only with Quorate-Route: owner'}
    Unprocessable: {<<: *problemResponse, description: 'conditional_needs_strong, quorum_impossible, idempotency_mismatch, not_supported'}
    TooMany: {<<: *problemResponse, description: 'hot_key_throttled: too many writes of the key wait (strong buckets); rate_limited (reserved)', headers: &retryHeaders {<<: *problemHeaders, Retry-After: {$ref: '#/components/headers/RetryAfter'}}}
    Internal: {<<: *problemResponse, description: internal}
    Unavailable: {<<: *problemResponse, description: 'overloaded, draining, starting, quorum_unavailable, primary_unavailable, stale_replica, replica_failure, primary_changed, clock_skew', headers: *retryHeaders}
    TimedOut: {<<: *problemResponse, description: 'read_quorum_timeout, write_quorum_timeout'}
    NoSpace: {<<: *problemResponse, description: insufficient_storage}

  schemas:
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
          r: &defaultCount {type: integer, minimum: 0, description: 'Default of reads or writes; 0: a majority of the owners there are.'}
          w: *defaultCount
          sloppy: {type: boolean}
          ttl_ms: {type: integer, minimum: 0, description: '0: for ever.'}
        resizing: {type: integer, minimum: 1, description: Partitions in which the bucket does not have its n yet; absent when all have.}
    NewBucket:
      type: object
      description: |
        Absent members have their defaults (eventual, siblings, n = --replicas, r = w = 0, sloppy, no ttl). `limits` is reserved
        (422). A strong bucket has nothing to choose: another n and a ttl are 422 not_supported, r, w, sloppy and
        conflict lww 400; it is shown with conflict siblings, r = w = 0, not sloppy. While a node runs a version that has no
        strong buckets, mode strong is 422 not_supported, naming it. The answer comes once it is committed; its partitions
        are active within 5 seconds.
      required: [name]
      properties: {<<: *bucketProperties, limits: {}}
    BucketPatch:
      type: object
      minProperties: 1
      description: Members that are fixed answer 422 not_supported.
      properties: {<<: *bucketProperties, limits: {}}
    Sibling:
      type: object
      required: [etag, content_type, value, hlc]
      properties:
        etag: {type: string, description: Names this sibling by its dot.}
        content_type: {type: string}
        value: &base64 {type: string, format: byte, description: base64}
        hlc: &hlc {type: string, pattern: '^\d+$', description: 'Hybrid logical clock, 48 bits of unix milliseconds and 16 of counter, as a decimal number.'}
    ListRow:
      type: object
      required: [etag]
      properties: &listRowProperties
        key: {type: string, description: Where the key is UTF-8.}
        key64: {type: string, description: 'base64url, where it is not.'}
        etag: {type: string}
        hlc: *hlc
        siblings: {type: integer, minimum: 2}
        content_type: {type: string}
        value: *base64
        values: {type: array, items: {$ref: '#/components/schemas/Sibling'}, description: All siblings where there are several.}
        context: {$ref: '#/components/schemas/Token'}
    ListPage:
      type: object
      required: [keys, complete, r]
      properties:
        keys: {type: array, items: {$ref: '#/components/schemas/ListRow'}}
        cursor: {type: string, description: Goes on after this page; absent at the end.}
        complete: {type: boolean}
        r: {type: integer, enum: [1]}
    ListEnd:
      type: object
      required: [end, complete]
      properties:
        end: {type: boolean, enum: [true]}
        complete: {type: boolean}
        cursor: {type: string, description: The client's limit was reached; goes on from there.}
        problem: {$ref: '#/components/schemas/Problem'}
    MultiGet:
      type: object
      properties:
        keys: {type: array, maxItems: 1000, items: {type: string}}
        keys64: {type: array, maxItems: 1000, items: {type: string}}
    Batch:
      type: object
      required: [operations]
      properties:
        operations:
          type: array
          minItems: 1
          maxItems: 1000
          items:
            type: object
            required: [op]
            properties:
              op: {type: string, enum: [put, delete]}
              key: {type: string}
              key64: {type: string}
              value: *base64
              content_type: {type: string, maxLength: 256}
              ttl_ms: {type: integer, minimum: 0, description: '0: for ever; absent: as the bucket has it.'}
              context: {$ref: '#/components/schemas/Token'}
              if_match: {type: string, description: 'Strong buckets: ETags, or *.'}
              if_none_match: {type: string, description: 'Strong buckets: *.'}
              idempotency_key: {type: string, description: 'As the header, for this operation.'}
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
              status: {type: integer, description: What a request of its own would have got.}
              etag: {type: string}
              context: {$ref: '#/components/schemas/Token'}
              receipt: {type: string}
              consistency: {type: string, description: 'As the header of an answer, of a read of a strong bucket.'}
              stale: {type: string, description: As Quorate-Stale.}
              content_type: {type: string}
              value: *base64
              siblings_count: {type: integer, minimum: 2}
              siblings: {type: array, items: {$ref: '#/components/schemas/Sibling'}, description: 'Newest first, with status 409; the problem has them not again.'}
              problem: {$ref: '#/components/schemas/Problem'}
    Inspect:
      type: object
      required: [key, partition, epoch, ring_version, replicas]
      properties:
        key: {type: string}
        key64: {type: string, description: The key where it is not UTF-8.}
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
              etag: {type: string, description: Empty where it holds nothing.}
              dots: {type: array, items: {type: string}}
              size: {type: integer, description: 'Bytes, about.'}
              hlc: *hlc
              age_ms: {type: integer}
              in_sync: {type: boolean, description: Equal to the join of all owners that answered.}
    Ring:
      type: object
      required: [ring_version, cluster, replicas, partitions, nodes]
      properties:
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
              primary: &primary {type: string, nullable: true, description: Null until strong mode names one.}
              replicas: &nodeNames {type: array, items: {type: string}, description: 'Node names, in order.'}
              possible_loss: {type: boolean, description: 'An operator has given up its last full owner; it stays.'}
              building: {type: array, items: {type: string}, description: 'Those of the replicas that are being filled: they get every write and count for nothing. Absent when there are none.'}
              strong:
                type: object
                description: Who orders and who counts in strong buckets. Absent until there has been one.
                required: [epoch, active, sets]
                properties:
                  epoch: {type: integer}
                  active: {type: boolean, description: The primary of the epoch has begun to serve.}
                  sets: {type: array, items: {type: array, items: {type: string}}, description: 'Node names; a majority of each set counts. There are two while the members change.'}
                  learners: {type: array, items: {type: string}, description: Nodes that are being filled.}
                  possible_loss: {type: boolean, description: 'An operator has forced a recovery; it stays.'}
        nodes:
          type: array
          items:
            type: object
            required: [name, sid, zone, state, api, peer]
            properties:
              name: {type: string}
              sid: {type: string}
              zone: {type: string}
              state: {type: string, enum: [up, suspect, down, draining, retired], description: 'What the Raft group has decided of the store. Whether its node runs and serves is in `/v1/cluster`.'}
              api: {type: string}
              peer: {type: string}
              frames: {type: string, description: 'Address of the binary client protocol; absent: the node has none.'}
    Locate:
      type: object
      required: [partition, epoch, primary, replicas, fallbacks]
      properties:
        partition: {type: integer}
        epoch: {type: integer}
        primary: {type: string, nullable: true, description: Of a key in a strong bucket; null in an eventual one.}
        replicas: {type: array, items: {type: string}, description: 'Node names, in order; the members, in a strong bucket.'}
        fallbacks: *nodeNames
    Hints:
      type: object
      required: [pending, bytes, oldest_age_ms, dirty_partitions, targets, silent]
      properties:
        pending: {type: integer, description: Hints not delivered yet.}
        bytes: {type: integer}
        oldest_age_ms: {type: integer}
        dirty_partitions: {type: integer, description: 'Marks: partitions that a store must be compared in full for.'}
        targets:
          type: array
          items:
            type: object
            required: [node, sid, hints, bytes, oldest_age_ms, dirty_partitions, holders]
            properties:
              node: {type: string, description: Empty for a store that the ring does not know any more.}
              sid: {type: string}
              hints: {type: integer}
              bytes: {type: integer}
              oldest_age_ms: {type: integer}
              dirty_partitions: {type: integer}
              holders: *nodeNames
        silent: *nodeNames
    Repair:
      type: object
      required: [debt_keys, behind_ms, partitions, in_sync, running, tombstones, nodes]
      properties:
        debt_keys: {type: integer, description: 'About how many keys are known to differ and not repaired yet.'}
        behind_ms: {type: integer, description: How long ago the oldest complete comparison of two replicas began.}
        partitions: {type: integer, description: 'Partitions that are compared, counted at each node that does.'}
        in_sync: {type: integer, description: Those of them known to be alike.}
        running: {type: integer, description: Comparisons under way.}
        tombstones: {type: integer, description: 'Deleted keys that wait for a purge, counted at each node.'}
        possible_loss: &possibleLoss
          type: object
          description: What an operator has given up, for ever. Absent while that is nothing.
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
              rate_bytes: {type: integer, description: What background work may read and send in a second now.}
              partitions: {type: integer}
              in_sync: {type: integer}
              debt_keys: {type: integer}
              behind_ms: {type: integer}
              running: {type: integer}
              tombstones: {type: integer}
              expiring: {type: integer}
              pairs:
                type: array
                description: Partitions and peers that are not known to be alike.
                items:
                  type: object
                  required: [partition, n, peer, state, keys, behind_ms, sent, received]
                  properties:
                    partition: {type: integer}
                    n: {type: integer, description: Of the buckets whose keys are compared.}
                    peer: {type: string}
                    state: {type: string}
                    doing: {type: string}
                    building: {type: boolean, description: The peer is being filled from here.}
                    dirty: {type: boolean, description: A complete comparison is asked for.}
                    never: {type: boolean, description: There was none since the node's start.}
                    keys: {type: integer}
                    behind_ms: {type: integer}
                    sent: {type: integer}
                    received: {type: integer}
              omitted_pairs: {type: integer}
              purges:
                type: array
                description: Partitions whose purges this node leads and in which something waits.
                items:
                  type: object
                  required: [partition, generation, tombstones, expiring]
                  properties:
                    partition: {type: integer}
                    generation: {type: integer, description: Purges so far.}
                    tombstones: {type: integer}
                    expiring: {type: integer}
                    phase: {type: string, description: Of the one under way.}
                    blocked: {type: string, description: What it waits for.}
                    by: {type: string, description: At which node.}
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
        moving: {type: integer, description: Of them on their way.}
        bytes_left: {type: integer, description: 'About, by the average partition of each node.'}
        rate_bytes: {type: integer, description: 'A second, that a node may use for it now; 0: not known.'}
        eta_ms: {type: integer, description: At that rate.}
        note: {type: string}
    Operations:
      type: object
      required: [ring_version, paused, operations, moves]
      properties:
        ring_version: {type: integer}
        paused: {type: boolean, description: An operator wants no further move to begin.}
        operations: {type: array, items: {$ref: '#/components/schemas/Operation'}}
        moves:
          type: array
          description: On their way now.
          items:
            type: object
            required: [partition, to, stage]
            properties:
              partition: {type: integer}
              from: {type: string, description: 'Absent: the other replicas build it.'}
              to: {type: string}
              stage: {type: string, enum: [copy, joint, build]}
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
                  What the node serves now. `up`: all that it owns. `building`: the same, but some of its partitions are still being filled
                  and count for nothing there. `starting`: it runs and does not answer as an owner yet. `refused`: it runs with a store that the
                  other nodes do not take, and serves nothing; the note says why. `suspect`: its store is damaged or was rolled back, and
                  serves nothing. `down`: it does not answer. `stopped`: it said that it stops, and did. New words may come.
              alive: {type: boolean, description: 'As gossip has it: a process runs there. That does not make it serve.'}
              down_since: {type: string, format: date-time, description: 'With `down` and `stopped`: when the last node that saw it lost sight of it. Absent where nobody knows.'}
              zone: {type: string}
              version: {type: string, description: Empty where the node did not answer.}
              boot: {type: integer, description: Registered boot count of the store.}
              api: {type: string}
              voter: {type: boolean, description: Has a vote in the Raft group.}
              partitions: {type: integer, description: Replica lists that hold it.}
              keys: {type: integer, description: Live keys of eventual buckets that it holds.}
              bytes: {type: integer, description: 'Of their records, about.'}
              hints: {type: integer, description: Held for others.}
              hint_bytes: {type: integer}
              debt_keys: {type: integer, description: 'About how many keys differ from its peers'' and are not repaired yet.'}
              room_bytes: {type: integer, description: Free disk space beyond the reserve; absent where it did not say.}
              disk_bytes: {type: integer, description: What its store takes on the disk.}
              dead_bytes: {type: integer, description: 'The part of `disk_bytes` that held deleted or overwritten data when last counted; the rest is live.'}
              reclaiming: {type: boolean, description: The store is rewriting data to give space back.}
              repair_rate_bytes: {type: integer, description: 'Bytes a second that moves and repair may use there now.'}
              note: {type: string}
              testing: {type: array, items: {type: string}, description: 'What is on at this node that only tests switch on; never in production.'}
        testing: {type: array, items: {type: string}, description: 'The same for all nodes, each entry after its name: `n1 peer-via`.'}
        partitions:
          type: object
          required: [total, ok, degraded, below_quorum, lost]
          properties:
            total: {type: integer}
            ok: {type: integer, description: Every owner serves it and holds it in full.}
            degraded: {type: integer, description: 'Some do not, the others are a quorum.'}
            below_quorum: {type: integer, description: 'At least one does, too few for a quorum.'}
            lost: {type: integer, description: No owner that holds it in full serves.}
        strong:
          type: object
          description: Absent until there has been a strong bucket.
          required: [partitions, active, inactive]
          properties:
            partitions: {type: integer, description: Partitions that strong buckets use.}
            active: {type: integer, description: 'Those of them that have an active primary, alive, and a majority of their members.'}
            inactive:
              type: array
              description: The first of the others.
              items:
                type: object
                required: [id, epoch, primary, why]
                properties:
                  id: {type: integer}
                  epoch: {type: integer}
                  primary: {type: string, nullable: true}
                  why: {type: string}
        possible_loss: *possibleLoss
        foreign_clusters:
          type: array
          description: Other clusters whose nodes were met, and refused, in the last two minutes. Absent when there are none.
          items:
            type: object
            required: [cluster, node, address]
            properties:
              cluster: {type: string, description: Its id.}
              node: {type: string, description: The last of its nodes that was met.}
              address: {type: string}
              seen_by: {type: array, items: {type: string}, description: Nodes of this cluster.}
        hints:
          type: object
          required: [pending, bytes, dirty_partitions]
          properties:
            pending: {type: integer}
            bytes: {type: integer}
            dirty_partitions: {type: integer, description: 'Partitions of which some store has missed writes that nobody could keep as hints: they are compared in full once it is back.'}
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
        detail: {type: string, description: 'One sentence with the numbers, never a key or a value.'}
        instance: {type: string}
        code:
          type: string
          enum: [invalid_argument, unknown_parameter, context_invalid, digest_mismatch, unauthenticated, permission_denied, key_not_found, bucket_not_found,
            not_found, method_not_allowed, unsupported_media, siblings, conflict, sibling_limit, limit_reached, idempotency_in_flight, idempotency_expired, precondition_failed,
            value_too_large, key_too_long, not_owner, conditional_needs_strong, quorum_impossible, idempotency_mismatch, not_supported, rate_limited,
            hot_key_throttled, overloaded, draining, starting, quorum_unavailable, primary_unavailable, stale_replica, read_quorum_timeout,
            write_quorum_timeout, replica_failure, primary_changed, insufficient_storage, internal, clock_skew]
        outcome: {type: string, enum: [not_applied, applied, unknown]}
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
        context: {$ref: '#/components/schemas/Token'}
        siblings: {type: array, minItems: 2, items: {$ref: '#/components/schemas/Sibling'}, description: 'Of a read that found several, newest first.'}
        checks: {type: array, items: {$ref: '#/components/schemas/Check'}, description: 'What is missing, with starting on /readyz.'}
