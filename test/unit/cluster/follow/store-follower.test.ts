// SPDX-License-Identifier: Apache-2.0
/** A follower with a real store, real signatures, and a relay between that the test controls. */
import assert from "node:assert/strict";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import type { PageQuestion, Signed } from "../../../../src/cluster/follow/frames.ts";
import { openSavedState } from "../../../../src/cluster/follow/saved.ts";
import { createStoreFollower } from "../../../../src/cluster/follow/store-follower.ts";
import { createSigner, createVerifier } from "../../../../src/cluster/publish/signatures.ts";
import { createStoreFeed } from "../../../../src/cluster/publish/store-feed.ts";
import { openStoreFile } from "../../../../src/cluster/store/file.ts";
import { makeSelfSigned } from "../../../../src/runtime/net/self-signed.ts";
import { readCopyPage } from "../../../../src/state/store/copy.ts";
import type { Cursor } from "../../../../src/state/store/reader.ts";
import type { Write } from "../../../../src/state/store/transaction.ts";
import { createFolder } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";
import { createStore, put } from "../../state/store/support.ts";

/**
 * Builds a server store that sends signed pages, a mock relay, and a function to start a follower.
 */
function setUp(t: TestContext) {
  const { write } = createFolder(t);
  const pem = makeSelfSigned(["ns1"]);
  const files = { certificate: write("cert", pem.certificate), key: write("key", pem.key) };
  const sign = createSigner("ns1", files, "page");
  const [server, edge] = [createStore(t), createStore(t)];
  const sent: Signed[] = [];
  const feed = createStoreFeed({
    source: { ...server, head: server.reader.head, isShared: () => true, onChange() {} },
    sign,
    board: { count: () => 1, rows: ({ signed }) => void sent.push(signed) },
    log: { warn: assert.fail },
  });
  mkdirSync(join(edge.folder, "cluster"));
  const relay = { questions: 0, answer: (question: PageQuestion) => feed.page(question) };
  const refusals: string[] = [];
  const start = () => {
    const follower = createStoreFollower({
      file: openStoreFile({ stateFolder: edge.folder, post() {}, log: { error() {}, warn() {} } }),
      saved: openSavedState(edge.folder, 0, assert.fail),
      verify: createVerifier({ authors: ["ns1"], ca: files.certificate }, "page"),
      ask(question) {
        relay.questions += 1;
        return relay.answer(question);
      },
      forward() {},
      onTrouble() {},
      onRefused: (reason) => void (reason !== "" && refusals.push(reason)),
    });
    t.after(follower.close);
    const take = async (signed: Signed): Promise<void> => {
      follower.take(signed);
      await follower.settled();
      await turn();
    };
    return { ...follower, take };
  };
  const change = (...writes: Write[]): Signed => {
    server.commit(writes);
    feed.send();
    return sent.at(-1)!;
  };
  const pageAt = (after: Cursor): Signed => sign({ ...readCopyPage(server.reader, after), after });
  return { server, edge, files, feed, relay, refusals, start, change, pageAt };
}

const many = (count: number): Write[] => Array.from({ length: count }, (_, i) => put(`k${i}`, "x"));

test("a new follower requests the store once, and nothing more unless it misses a page", async (t) => {
  const { server, edge, relay, start, change } = setUp(t);
  const follower = start();
  await follower.take(change(...many(2500)));
  assert.deepEqual([edge.texts(), relay.questions], [server.texts(), 3]);
  await follower.take(change(put("a", "1"), put("k7", null)));
  await follower.take(change(put("a", "2")));
  assert.deepEqual([edge.texts(), relay.questions], [server.texts(), 3]);
  change(put("missed", "1"));
  await follower.take(change(put("a", "3")));
  assert.deepEqual([edge.texts(), relay.questions], [server.texts(), 4]);
});

test("F1: a page that was changed, or signed for another purpose, is refused", async (t) => {
  const { server, edge, files, refusals, start, change } = setUp(t);
  const follower = start();
  await follower.take(change(put("a", "good")));
  const next = change(put("a", "fine"));
  const payload = Buffer.from(next.payload);
  payload.write("evil", payload.indexOf("fine"));
  await follower.take({ ...next, payload });
  await follower.take(createSigner("ns1", files)({ ...readCopyPage(server.reader, 0), after: 0 }));
  assert.deepEqual(edge.texts(), ["a=good"]);
  assert.deepEqual(refusals, ["the signature of ns1 is wrong", "the signature of ns1 is wrong"]);
});

test("F2: an old page does not roll a follower back, also after a restart", async (t) => {
  const { edge, relay, refusals, start, change, pageAt, feed } = setUp(t);
  change(put("a", "old"));
  const [whole, rest] = [pageAt(0), pageAt(1)];
  const first = start();
  await first.take(change(put("a", "new")));
  await first.close();
  const second = start();
  await second.take(whole);
  assert.deepEqual(edge.texts(), ["a=new"]);
  // Nor as the answer to a question, in place of the page that it lacks.
  change(put("b", "1"));
  const latest = change(put("c", "1"));
  const wrong = [whole, rest, pageAt(3)];
  relay.answer = async (question) => wrong.shift() ?? feed.page(question);
  await second.take(latest);
  assert.deepEqual(edge.texts(), ["a=new"]);
  await until("it has the right page", () => edge.texts().join() === "a=new,b=1,c=1");
  assert.equal(refusals.length, 3);
});

test("a follower's own store is replaced, even if its version is higher", async (t) => {
  const { edge, start, change } = setUp(t);
  for (const text of ["1", "2", "3"]) edge.commit([put("own", text)]);
  await start().take(change(put("a", "1")));
  assert.deepEqual(edge.texts(), ["a=1"]);
});

test("an unwritable store file is reported, and the follower does not blame its server", async (t) => {
  const { edge, start, change } = setUp(t);
  const follower = start();
  const obstacle = join(edge.folder, "store.db");
  mkdirSync(obstacle);
  await follower.take(change(put("a", "1")));
  assert.match(follower.trouble(), /^it cannot save changes: /);
  assert.equal(follower.isWithheld(1), false);
  rmSync(obstacle, { recursive: true });
  await until("it has tried again", () => follower.trouble() === "");
  assert.deepEqual(edge.texts(), ["a=1"]);
});

test("F3: rows that do not arrive for seconds count as withheld", async (t) => {
  const { start, change } = setUp(t);
  const follower = start();
  await follower.take(change(put("a", "1")));
  const now = t.mock.method(performance, "now", () => 0);
  assert.equal(follower.isWithheld(2), false);
  now.mock.mockImplementation(() => 5000);
  assert.deepEqual([follower.isWithheld(1), follower.isWithheld(3)], [false, true]);
  await follower.take(change(put("a", "2")));
  assert.equal(follower.isWithheld(3), false);
});
