// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import type { Head, Row } from "../../../../src/state/store/transaction.ts";
import {
  writesOfNewZone,
  writesOfSerialAbove,
  zoneScope,
} from "../../../../src/state/store/zone-rows.ts";
import { until } from "../../../support/daemon.ts";
import { NO_TRANSFER } from "../../../support/zones/no-transfer.ts";
import {
  APEX,
  apexText,
  createSharedStore,
  setsOf,
  startServer,
} from "../../../support/zones/record-servers.ts";
import { savedPath, saveZone, versionOfText } from "../../../support/zones/saved-zones.ts";
import { put } from "../../state/store/support.ts";

const www = (last: number): string => `www 300 A 192.0.2.${last}`;

test("the file wins a conflict, the log names it, and the old file does not bring the row back", async (t) => {
  const shared = createSharedStore(t);
  const server = await startServer(t, shared, { lines: [www(1), www(1)] });
  await server.put(www(2), "app TXT a");
  await server.edit(1, www(1), www(1), "b TXT b");
  assert.deepEqual(
    [server.served().at(-1), server.served().length, server.serial()],
    [www(2), 3, 3],
  );
  await server.edit(1, www(3));
  assert.deepEqual([server.served(), server.serial()], [['app 300 TXT "a"', www(3)], 4]);
  assert.deepEqual(
    server.logged.flatMap(({ rrset }) => rrset ?? []),
    ["www.example.org. A"],
  );
  assert.deepEqual([...server.loop.rows.unsettled], [APEX]);
  await server.commit({ pin: true });
  await server.edit(1, www(1), www(1));
  assert.deepEqual([server.served(), server.serial()], [['app 300 TXT "a"', www(1)], 5]);
  await server.edit(900, "app CNAME www");
  assert.deepEqual([server.served(), server.serial()], [["app 300 CNAME www.example.org."], 900]);
});

test("a row that the file has adopted leaves the store, so the file can change it again", async (t) => {
  const shared = createSharedStore(t);
  const server = await startServer(t, shared, { lines: [www(1)] });
  await server.update("www 0 ANY A", "app 300 A 192.0.2.7");
  await server.edit(2, "app A 192.0.2.7");
  await server.commit({ pin: true });
  assert.deepEqual([shared.rows(), server.logged], [[], []]);
  await server.edit(3, "app A 192.0.2.8", www(1));
  assert.deepEqual(server.served(), ["app 300 A 192.0.2.8", www(1)]);
});

test("the table and the file give the same base, so an unrelated edit overrides nothing", async (t) => {
  const lines = [
    "h HTTPS 1 . ipv4hint=auto",
    "h A 192.0.2.1",
    "Case MX 1 Mail.EXAMPLE.org.",
    "mixed 10 TXT a",
    "mixed 20 TXT b",
    `$GENERATE 1-300 large TXT $${"x".repeat(240)}`,
    "sub NS NS.sub",
    "ns.sub A 192.0.2.2",
  ];
  const shared = createSharedStore(t);
  const server = await startServer(t, shared, { lines });
  const names = ["case", "mixed", "large", "sub", "ns.sub"];
  await server.update("h 0 ANY HTTPS", ...names.map((name) => `${name} 0 ANY ANY`));
  await server.edit(1, ...lines, www(1));
  await server.commit({ pin: true });
  assert.deepEqual([server.served(), shared.rows().length], [["h 300 A 192.0.2.1", www(1)], 6]);
});

test("a file edit that is not noticed yet is ordered before the change that follows it", async (t) => {
  const server = await startServer(t, createSharedStore(t), { lines: [www(1)] });
  await server.put(www(2));
  server.writeFile(2, www(33));
  await server.put(www(4));
  await server.edit(2, www(33));
  assert.deepEqual([server.served(), server.serial()], [[www(4)], 4]);
});

test("rows of a later revision wait for its file, and nothing is prepared against the old one", async (t) => {
  const shared = createSharedStore(t);
  const start = () => startServer(t, shared, { lines: [www(1)], revision: 1 });
  const [a, b] = [await start(), await start()];
  await a.put(www(2));
  await until("b has it", () => b.serial() === 2);
  shared.revision = 2;
  a.state.revision = 2;
  await a.edit(1, www(3));
  await a.put("x TXT a");
  const late = b.put(www(4));
  await until("b knows that it lags", () => b.loop.rows.lags().length === 1);
  await b.settled();
  assert.deepEqual([b.served(), b.serial(), a.serial()], [[www(2)], 2, 4]);
  b.state.revision = 2;
  await b.edit(1, www(3));
  assert.equal((await late).serial, 5);
  await until("a has it", () => a.serial() === 5);
  assert.deepEqual([a.served(), a.digest()], [[www(4), 'x 300 TXT "a"'], b.digest()]);

  await b.edit(1, "www A broken");
  assert.match((await b.put(www(5))).reason, /cannot be compiled/);
  await b.edit(1, www(6));
  await b.commit({ pin: true });
  await until("a names the difference", () => /differs/.test(a.loop.rows.lags()[0]?.reason ?? ""));
});

test("rows are inactive while the zone is a secondary or not configured", async (t) => {
  const shared = createSharedStore(t);
  const server = await startServer(t, shared, { lines: [www(1)] });
  await server.put(www(2));
  const file = saveZone(savedPath(shared.folder), versionOfText(`${apexText(1)}${www(1)}\n`));
  await server.configure({ file, transfer: { ...NO_TRANSFER, primaries: ["p"] } });
  assert.deepEqual([server.served(), server.serial()], [[www(1)], 1]);
  assert.match((await server.put(www(3))).reason, /received from a primary/);
  await server.configure(null);
  shared.write(writesOfSerialAbove(APEX, 70));
  await until("nothing lags", () => server.loop.rows.lags().length === 0);
  await server.configure();
  assert.deepEqual([server.served(), server.serial()], [[www(2)], 71]);
});

test("a zone without a file is served from its rows, and a file can take it over", async (t) => {
  const shared = createSharedStore(t);
  shared.write(writesOfNewZone(APEX, setsOf(apexText(5), www(1), "x TXT a")));
  const server = await startServer(t, shared, { zone: { file: "", isFromStore: true } });
  await server.put(www(2));
  assert.deepEqual([server.served(), server.serial()], [[www(2), 'x 300 TXT "a"'], 6]);
  server.writeFile(1, www(3));
  await server.configure();
  await server.commit({ pin: true });
  assert.deepEqual([server.served(), server.serial()], [[www(3), 'x 300 TXT "a"'], 7]);
  assert.deepEqual(shared.rows(), ["x.example.org. TXT"]);
});

test("after a copy of another store, zones have its rows, also at the same version", async (t) => {
  const [shared, other] = [createSharedStore(t), createSharedStore(t)];
  const server = await startServer(t, shared, { lines: [www(1)] });
  await server.put(www(2));
  await (await startServer(t, other, { lines: [www(1)] })).put(www(3));
  const replace = (rows: readonly Row[], head: Head): void => {
    const copy = shared.writer.beginCopy();
    copy.add(rows);
    assert.ok(copy.finish(head));
  };
  replace(other.reader.changes(0, 100), other.reader.head());
  await until("the other row is served", () => server.served()[0] === www(3));
  replace([], { version: 0, digest: 0 });
  await until("the file is served", () => server.served()[0] === www(1));
  await until("nothing lags", () => server.loop.rows.lags().length === 0);
  assert.equal((await server.put(www(4))).outcome, "done");
});

test("a build during a join does not serve the store of the cluster before it is in force", async (t) => {
  const shared = createSharedStore(t);
  const server = await startServer(t, shared, { lines: [www(1)] });
  await server.put(www(2));
  server.state.isJoining = true;
  assert.ok(shared.writer.beginCopy().finish({ version: 0, digest: 0 }));
  await server.edit(5, www(1), "new TXT a");
  assert.deepEqual(server.served(), [www(2)]);

  server.state.isJoining = false;
  await until("the zone is built again", () => server.served().length === 2);
});

test("a damaged row is reported, and the file is not served without the others", async (t) => {
  const shared = createSharedStore(t);
  const server = await startServer(t, shared, { lines: [www(1)] });
  await server.put(www(2));
  const key = "r bad.example.org. 1";
  shared.write([
    put(key, "x", zoneScope(APEX)),
    { kind: "increment", scope: zoneScope(APEX), key: "serial" },
  ]);
  const { isSaved, reason } = await server.put("y TXT y");
  assert.match(`${isSaved} ${reason}`, /^true .*the store cannot be read: the row .* is damaged/);
  assert.deepEqual(server.served(), [www(2)]);
  assert.equal((await startServer(t, shared)).serial(), null);
});

test("under random changes and edits, servers serve what a whole compilation gives", async (t) => {
  let seed = 7;
  const pick = <T>(list: readonly T[]): T => {
    seed = (seed * 48271) % 2147483647;
    return list[seed % list.length]!;
  };
  const owner = () => pick(["a", "b", "x.a", "*.b", "y.x.a"]);
  const data = () =>
    pick(["A 192.0.2.1", "A 192.0.2.2", "TXT t", "CNAME example.net.", "MX 1 B.example.org."]);
  const line = () =>
    pick([0, 1, 2]) === 0 ? `${owner()} 0 ANY ANY` : `${owner()} ${pick([9, 300])} ${data()}`;
  const shared = createSharedStore(t);
  const start = () => startServer(t, shared, { revision: 1 });
  const servers = [await start(), await start()];
  const contents = new Map<number | null, string>();
  for (let round = 0; round < 40; round += 1) {
    const changes = Array.from({ length: 4 }, () => pick(servers).update(line(), line()));
    if (round % 4 === 3) {
      const lines = [`a ${data()}`, `b ${data()}`];
      shared.revision += 1;
      for (const server of servers) server.state.revision = shared.revision;
      await Promise.all(servers.map((server) => server.edit(1, ...lines)));
    }
    for (const { outcome, reason } of await Promise.all(changes))
      assert.equal(outcome, "done", reason);
    for (const server of servers) await server.commit({});
    const [{ file }] = servers as [(typeof servers)[0]];
    const store = { stateFolder: shared.folder };
    const { built } = compileZone({ apex: APEX, file, steered: [], known: null, store });
    for (const server of servers) {
      assert.equal(
        server.digest(),
        Buffer.from(built!.shards.digests).toString("hex"),
        readFileSync(file, "utf8"),
      );
      assert.equal(contents.get(server.serial()) ?? server.digest(), server.digest());
      assert.ok([...contents.keys()].every((serial) => serial! <= server.serial()!));
      contents.set(server.serial(), server.digest());
    }
  }
});

const manyLines = (address: string): string[] =>
  Array.from({ length: 300 }, (_, i) => `n${i} 300 A ${address}`);

test("many rows are put into the zone by the pool, and a change of the file meanwhile is kept", async (t) => {
  // Two shards, before and after.
  const server = await startServer(t, createSharedStore(t), { lines: manyLines("192.0.2.1") });
  await server.put("n0 A 192.0.2.9");
  const read = server.loop.filesRead.zones.get(APEX)?.[0];
  assert.equal((await server.put(...manyLines("192.0.2.2"))).outcome, "done");
  assert.deepEqual(server.served(), manyLines("192.0.2.2").sort());
  assert.equal(server.loop.filesRead.zones.get(APEX)?.[0], read, "the file was not compiled again");

  const changed = server.put(...manyLines("192.0.2.3"));
  while (!server.loop.serving.isRunning()) await new Promise(setImmediate);
  await server.edit(9, ...manyLines("192.0.2.1"), "other A 192.0.2.4");
  assert.equal((await changed).outcome, "done");
  assert.deepEqual(server.served(), [...manyLines("192.0.2.3"), "other 300 A 192.0.2.4"].sort());
  assert.equal(server.loop.publisher.holds.size, 0);
});

test("a serial that was served and is not in the store yet is not used again after a start", async (t) => {
  const shared = createSharedStore(t);
  const first = await startServer(t, shared, { lines: [www(1)] });
  await first.put("app TXT a");
  await first.edit(1, www(2));
  await first.edit(1, www(3));
  const serials = [first.serial()];
  for (const last of [3, 4, 1])
    serials.push((await startServer(t, shared, { lines: [www(last)] })).serial());
  assert.deepEqual(serials, [4, 4, 5, 6]);
});

test("a start with an earlier revision than the store has gives the old file no serial", async (t) => {
  const shared = createSharedStore(t);
  shared.revision = 2;
  await (await startServer(t, shared, { lines: [www(2)], revision: 2 })).put("app TXT a");
  const late = await startServer(t, shared, { lines: [www(1)], revision: 1 });
  assert.deepEqual([late.serial(), late.logged[0]?.["code"]], [null, "ZONE_AWAITS_REVISION"]);
  // Revision 3 is a rollback, so no file changes here.
  late.state.revision = 3;
  await until("it is compiled again", () => late.serial() === 3);
  assert.deepEqual(late.served(), ['app 300 TXT "a"', www(1)]);
});

test("a changed TTL stays when the file changes the data, and $TTL reaches the SOA", async (t) => {
  const server = await startServer(t, createSharedStore(t), { lines: [www(1)] });
  await server.update("www 60 A 192.0.2.1");
  assert.deepEqual(server.served(), ["www 60 A 192.0.2.1"]);
  writeFileSync(server.file, `${apexText(2).replace("$TTL 300", "$TTL 77")}${www(3)}\n`);
  await server.commit({ pin: true });
  assert.deepEqual([server.served(), server.soaTtl()], [["www 60 A 192.0.2.3"], 77]);
});
