// A round trip by a client that is generated from the API's description.
import { client } from './api/client.gen';
import { deleteKey, getKey, putKey } from './api/sdk.gen';

client.setConfig({ baseUrl: process.argv[2] });
const path = { bucket: 'default', key: 'from typescript/ü' };
const value = new Uint8Array([0, 255, 10, 13, 0]);

const put = await putKey({ path, body: new Blob([value]) });
if (put.response?.status !== 204) throw put;
const got = await getKey({ path });
if (!(got.data instanceof Blob) || Buffer.compare(new Uint8Array(await got.data.arrayBuffer()), value)) throw got;
const gone = await deleteKey({ path, headers: { 'Quorate-Context': got.response!.headers.get('Quorate-Context')! } });
if (gone.response?.status !== 204) throw gone;
const none = await getKey({ path });
if (none.error?.code !== 'key_not_found') throw none;
