// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { type DownloadRequest, download } from "../../../../src/runtime/net/download.ts";

async function serve(t: TestContext, listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const get = (url: string, more: Partial<DownloadRequest> = {}) =>
  download({
    ...{ url, credentials: "", sizeMax: 100, timeoutMs: 60_000, secureContext: () => "no https" },
    ...more,
  });

test("D2: redirects are followed, and credentials stay with the first server", async (t) => {
  const seen: (string | undefined)[] = [];
  const store = await serve(t, ({ headers }, response) => {
    seen.push(headers.authorization);
    response.end("content");
  });
  const vendor = await serve(t, ({ headers, url }, response) => {
    seen.push(headers.authorization);
    const location = url === "/loop" ? "/loop" : url === "/odd" ? "ftp://127.0.0.1/" : store;
    response.writeHead(302, { location }).end();
  });
  const found = await get(vendor, { credentials: "me:secret" });
  assert.equal(found.kind === "document" && Buffer.from(found.octets).toString(), "content");
  assert.deepEqual(seen, [`Basic ${btoa("me:secret")}`, undefined]);
  const reasonOf = async (path: string) => {
    const found = await get(`${vendor}${path}`);
    return found.kind === "failed" ? found.reason : found.kind;
  };
  assert.equal(await reasonOf("/loop"), "the server redirects more than 5 times");
  assert.equal(await reasonOf("/odd"), "the server redirects to an address that is not allowed");
});

test("D1: a download ends if it is too large, too slow or cut off", async (t) => {
  const url = await serve(t, (request, response) => {
    if (request.url === "/slow") return void response.write("a");
    if (request.url === "/said") response.setHeader("content-length", 101);
    response.write("a".repeat(60));
    response.end("a".repeat(41));
  });
  for (const path of ["/said", "/unsaid"]) {
    const found = await get(`${url}${path}`);
    assert.deepEqual(found, { kind: "failed", reason: "the document has more than 100 bytes" });
  }
  const slow = await get(`${url}/slow`, { timeoutMs: 200 });
  assert.deepEqual(slow, { kind: "failed", reason: "it took longer than 0.2 seconds" });
  const gone = await get("http://127.0.0.1:1/?key=secret");
  const reason = "the server is unreachable: the connection was refused";
  assert.deepEqual(gone, { kind: "failed", reason });
  const distrusted = await get("https://127.0.0.1:1/");
  assert.deepEqual(distrusted, { kind: "failed", reason: "no https" });
});
