// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, get, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import type { TestContext } from "node:test";
import { test } from "node:test";
import { sendPieces } from "../../../../src/app/api/pieces.ts";

async function serve(t: TestContext, pieces: Iterable<string>) {
  const sent = Promise.withResolvers<unknown>();
  const server = createServer((_, response) => {
    sendPieces(response, 200, {}, pieces).then(() => sent.resolve("ended"), sent.resolve);
  }).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const [response] = await once(get({ host: "127.0.0.1", port, agent: false }), "response");
  return { response: response as IncomingMessage, sent: sent.promise };
}

const PIECE = "x".repeat(100_000);

test("a short reply has a length, and a long one is complete", async (t) => {
  assert.equal((await serve(t, ["ü", "", "b"])).response.resume().headers["content-length"], "3");
  const { response } = await serve(t, Array(20).fill(PIECE));
  assert.equal(Buffer.concat(await response.toArray()).length, 20 * PIECE.length);
});

test("an endless reply lets other work run, and ends with its client", async (t) => {
  const endless = (function* () {
    for (;;) yield PIECE;
  })();
  const { response, sent } = await serve(t, endless);
  response.destroy();
  assert.equal(await sent, "ended");
});

test("a reply that fails midway is aborted, so that no client takes it as complete", async (t) => {
  const failing = (function* () {
    yield* Array(4).fill(PIECE);
    throw new Error("the store cannot be read");
  })();
  const { response, sent } = await serve(t, failing);
  await assert.rejects(response.toArray());
  assert.match(String(await sent), /the store cannot be read/);
});
