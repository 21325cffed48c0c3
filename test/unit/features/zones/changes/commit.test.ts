// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Rcode } from "../../../../../src/dns/protocol/iana.ts";
import { rrsetToLines } from "../../../../../src/dns/zone/master.ts";
import { writesOfNewZone } from "../../../../../src/state/store/zone-rows.ts";
import { until } from "../../../../support/daemon.ts";
import {
  APEX,
  apexText,
  createSharedStore,
  setsOf,
  startServer,
} from "../../../../support/zones/record-servers.ts";
import { put } from "../../../state/store/support.ts";

async function pair(t: TestContext, lines: readonly string[] = []) {
  const shared = createSharedStore(t);
  const start = () => startServer(t, shared, { lines, revision: 1 });
  const [a, b] = [await start(), await start()];
  await a.commit({ pin: true });
  return { shared, a, b };
}

test("C3: writers on two servers share transactions, do not conflict, and get a serial each", async (t) => {
  const { shared, a, b } = await pair(t);
  await b.commit({ pin: true });
  const all = Array.from({ length: 40 }, (_, i) => [a, b][i % 2]!.put(`h${i} A 192.0.2.1`));
  const serials = (await Promise.all(all)).map(({ serial }) => serial).sort((x, y) => x - y);
  assert.deepEqual(
    serials,
    Array.from({ length: 40 }, (_, i) => i + 2),
  );
  assert.deepEqual(
    shared.results.map(({ kind }) => kind),
    ["done", "done", "done"],
  );
  await until("both serve all", () => a.serial() === 41 && b.serial() === 41);
  assert.equal(a.digest(), b.digest());
});

test("changes of one name on two servers conflict, and are prepared again", async (t) => {
  const { shared, a, b } = await pair(t);
  await b.commit({ pin: true });
  await Promise.all([a.update("x 9 TXT a"), b.update("x 9 TXT b"), a.update("x 9 TXT c")]);
  assert.ok(shared.results.some(({ kind }) => kind === "conflict"));
  await until("all three are served", () => b.served().length === 3);
  const both = await Promise.all([a.put("y CNAME z"), b.put("y A 192.0.2.1")]);
  assert.deepEqual(both.map(({ outcome }) => outcome).sort(), ["done", "refused"]);
  const hiding = await Promise.all([a.put("d DNAME example.net."), b.put("e.d A 192.0.2.1")]);
  assert.deepEqual(hiding.map(({ outcome }) => outcome).sort(), ["done", "refused"]);
  const { serial } = await a.commit({});
  const guarded = [a, b].map((one, i) => one.commit({ serial, sets: setsOf(`g${i} TXT g`) }));
  assert.deepEqual((await Promise.all(guarded)).map(({ outcome }) => outcome).sort(), [
    "conflict",
    "done",
  ]);
});

test("a change sees rows that are not in the table yet, and is confirmed only once it is served", async (t) => {
  const { shared, a, b } = await pair(t, ["x A 192.0.2.1"]);
  await a.update("gone 9 TXT a");
  await until("b has it", () => b.serial() === 2);
  b.state.isDeaf = true;
  await a.update("x 300 A 192.0.2.2", "gone 0 ANY TXT");
  let answers = 0;
  const count = () => void (answers += 1);
  const changes = [b.update("x 300 A 192.0.2.3", "gone 9 TXT b"), b.update("x 300 A 192.0.2.2")];
  for (const one of changes) void one.then(count);
  await until("it is stored", () => a.serial() === 4);
  assert.equal(answers, 0);
  b.state.isDeaf = false;
  await Promise.all(changes);
  assert.deepEqual(b.served(), ['gone 9 TXT "b"', ...[1, 2, 3].map((i) => `x 300 A 192.0.2.${i}`)]);
  await b.update("gone 0 ANY TXT");
  assert.deepEqual(shared.rows(), ["x.example.org. A"], "what came and went leaves no row");
});

test("C2: a change without effect checks that its store is up to date", async (t) => {
  const shared = createSharedStore(t);
  const server = await startServer(t, shared, { zone: { file: "", isFromStore: true } });
  const create = (...lines: string[]) =>
    shared.write(writesOfNewZone(APEX, setsOf(apexText(5), ...lines)));
  create();
  await until("it is served", () => server.serial() === 5);
  server.state.onConfirm = () => {
    server.state.onConfirm = () => {};
    create("x TXT late");
  };
  assert.equal((await server.update("x 0 ANY TXT")).serial, 6);
  server.state.onConfirm = () => assert.fail("there is no majority");
  const { outcome, reason } = await server.update("x 0 ANY TXT");
  assert.deepEqual([outcome, reason], ["unavailable", "there is no majority"]);
});

test("a store that cannot be written refuses the change, and takes the next one", async (t) => {
  const shared = createSharedStore(t);
  const server = await startServer(t, shared);
  shared.failure = "the disk is full";
  const { rcode, reason } = await server.put("x TXT a");
  assert.deepEqual([rcode, reason, server.served()], [Rcode.SERVFAIL, "the disk is full", []]);
  shared.failure = "";
  assert.equal((await server.put("x TXT a")).serial, 2);
});

test("a commit handles dry runs, extra rows and SOA changes, and refuses duplicate RRsets", async (t) => {
  const shared = createSharedStore(t);
  const server = await startServer(t, shared, { lines: ["x TXT old"] });
  const { diff } = await server.commit({ sets: setsOf("x TXT new"), dryRun: true });
  const texts = [diff!.removed, diff!.added].map((sets) =>
    sets.map(rrsetToLines).join().slice(-6, -1),
  );
  assert.deepEqual([texts, shared.results], [['"old"', '"new"'], []]);

  const also = { base: 0, reads: [], writes: [put("note", "one")] };
  assert.equal((await server.commit({ also })).serial, 1);
  const late = await server.commit({ also, sets: setsOf("x TXT new") });
  assert.deepEqual([late.outcome, late.isOutdated, shared.rows()], ["conflict", true, []]);

  const twice = await server.commit({ sets: [...setsOf("x TXT a"), ...setsOf("X TXT b")] });
  assert.equal(twice.reason, "x.example.org. TXT is given twice");

  const sets = setsOf("@ SOA ns host 0 11 12 13 14");
  assert.equal((await server.commit({ sets })).outcome, "refused");
  assert.equal((await server.commit({ sets, anySerial: true })).serial, 2);
  assert.equal((await server.commit({ sets, anySerial: true })).serial, 2);
  assert.equal((await server.commit({ serialAbove: 100 })).serial, 101);
  assert.equal((await server.commit({ serialAbove: 100 })).serial, 101);
  assert.deepEqual([server.serial(), shared.rows()], [101, ["example.org. SOA"]]);
});

test("a server that lacks the active revision reports this", async (t) => {
  const { shared, a } = await pair(t);
  const also = {
    base: shared.reader.head().version,
    reads: [],
    writes: [put("a", "b")],
    revision: 0,
  };
  assert.equal((await a.commit({ also })).isOutdated, true);
  shared.revision = 2;
  const clock = performance.now.bind(performance);
  a.state.onConfirm = () => {
    const ahead = shared.results.length * 5000;
    t.mock.method(performance, "now", () => clock() + ahead);
  };
  assert.match((await a.put("x TXT a")).reason, /has not loaded the revision in force/);
});

test("a strict zone is checked as a whole, including earlier changes", async (t) => {
  const server = await startServer(t, createSharedStore(t), { zone: { strict: true } });
  const [, good] = await Promise.all([
    server.put("m CNAME example.net."),
    server.put("n A 192.0.2.1"),
  ]);
  assert.equal(good.outcome, "done");
  assert.equal((await server.put("@ MX 1 n")).outcome, "done");
  assert.equal((await server.put("@ MX 1 m")).outcome, "refused");
});
