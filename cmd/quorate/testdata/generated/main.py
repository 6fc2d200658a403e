"""A round trip by a client that is generated from the API's description."""
import sys
from io import BytesIO

from api.api.data import delete_key, get_key, put_key
from api.client import Client
from api.models import Problem
from api.types import File

client = Client(base_url=sys.argv[1])
where, value = ("default", "from python/ü"), b"\x00\xff\n\r\x00"
put = put_key.sync_detailed(*where, client=client, body=File(payload=BytesIO(value)))
assert put.status_code == 204, put
got = get_key.sync_detailed(*where, client=client)
assert got.parsed.payload.read() == value, got
gone = delete_key.sync_detailed(*where, client=client, quorate_context=got.headers["Quorate-Context"])
assert gone.status_code == 204, gone
none = get_key.sync(*where, client=client)
assert isinstance(none, Problem) and none.code == "key_not_found", none
