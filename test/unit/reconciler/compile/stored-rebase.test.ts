// SPDX-License-Identifier: Apache-2.0
/** Changes of records through edits, exports, rollouts and rollbacks of their zone file. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { buildIndexOfSteeredNames } from "../../../../src/reconciler/compile/steered-owners.ts";
import { overlayRows } from "../../../../src/reconciler/compile/stored-rows.ts";
import { readZone } from "../../../../src/reconciler/compile/unbuilt-zone.ts";
import { computeStorePoint } from "../../../../src/state/store/history-rows.ts";
import { writesOfNewZone, zoneScope } from "../../../../src/state/store/zone-rows.ts";
import { longTest } from "../../../support/long.ts";
import {
  APEX,
  apexText,
  createSharedStore,
  type RecordServer,
  setsOf,
  startServer,
} from "../../../support/zones/record-servers.ts";

const a = (name: string, last: number, ttl = 300): string => `${name} ${ttl} A 192.0.2.${last}`;

const BULK = ` ${"x".repeat(250)}`.repeat(200);
const bulk = (count: number) => Array.from({ length: count }, (_, i) => `n${i} 300 TXT${BULK}`);

/** What is served with this file. The rebase changes neither that nor the serial. */
async function edit(server: RecordServer, serial: number, ...lines: string[]): Promise<string[]> {
  await server.edit(serial, ...lines);
  const before = [server.served(), server.serial()];
  const { outcome, reason } = await server.commit({ pin: true });
  assert.equal(outcome, "done", reason);
  await server.edit(serial, ...lines);
  assert.deepEqual([server.served(), server.serial()], before);
  return server.served();
}

/** The RRsets that the log names as returned, for each of its lines. Any other line is an error. */
const listReturned = ({ logged }: RecordServer): string[] =>
  logged.map(({ msg }) =>
    /^zone \S+ (.*): the change made by API stays/
      .exec(String(msg))![1]!
      .replaceAll(`.${APEX}`, ""),
  );

test("a new TTL in the file does not restore old data", async (t) => {
  const file = (ttl: number) => [a("www", 1, ttl), a("old", 9, ttl), `x ${ttl} TXT one`];
  const server = await startServer(t, createSharedStore(t), { lines: file(333) });
  await server.put(a("www", 2, 333));
  await server.update("old 0 ANY A", "x 333 TXT two");
  for (const ttl of [77, 60]) {
    const texts = ["one", "two"].map((text) => `x ${ttl} TXT "${text}"`);
    assert.deepEqual(await edit(server, 2, ...file(ttl)), [a("www", 2, ttl), ...texts]);
  }
  assert.deepEqual(server.logged, []);
});

test("a rollback of exports takes back only what the files have changed", async (t) => {
  const first = [a("old", 9), a("www", 1)];
  const server = await startServer(t, createSharedStore(t), { lines: first });
  await server.update("old 0 ANY A", a("app", 1), a("gone", 1), a("new", 1));
  const second = server.served();
  await edit(server, 10, ...second);
  await server.put(a("app", 2));
  await edit(server, 20, ...server.served());
  assert.equal((await edit(server, 10, ...second))[0], a("app", 2));
  const third = [a("app", 2), a("new", 5), a("www", 5)];
  assert.deepEqual(await edit(server, 30, ...third), third);
  await server.put(a("app", 3));
  const all = [a("app", 3), a("gone", 1), a("new", 1), a("www", 1)];
  assert.deepEqual(await edit(server, 1, ...first), all);
  assert.deepEqual(listReturned(server), ["app A", "gone A, new A, old A"]);
});

test("an API zone is fully restored after a file that changed it is withdrawn", async (t) => {
  const shared = createSharedStore(t);
  const zone = { file: "", isFromStore: true } as const;
  shared.write(writesOfNewZone(APEX, setsOf(apexText(4e9), a("www", 1))));
  const server = await startServer(t, shared, { zone });
  server.writeFile(4e9, a("www", 3), a("own", 3));
  await server.configure();
  await server.put(a("app", 2));
  await server.configure(zone);
  assert.deepEqual([server.served(), server.serial()], [[a("app", 2), a("www", 1)], 4e9 + 3]);
});

for (const [end, serial, last] of [
  ["promoted", 2, 3],
  ["withdrawn", 3, 2],
] as const) {
  test(`a change during a rollout wins only against that file: ${end}`, async (t) => {
    const shared = createSharedStore(t);
    const server = await startServer(t, shared, {
      lines: [a("mail", 1), a("www", 1)],
      revision: 1,
    });
    await server.put(a("www", 3));
    const [file, part] = ["staged", "part"].map((name) => join(shared.folder, name)) as [
      string,
      string,
    ];
    writeFileSync(part, `${a("mail", 2)}\n${a("www", 2)}\n`);
    writeFileSync(file, `${apexText(2)}$INCLUDE ${part}\n`);
    server.loop.rows.stage({ zones: [{ ...server.loop.core.zones.get(APEX)!.zone, file }] });
    await server.put(a("mail", 3));
    // The file may be read before its revision is loaded.
    assert.deepEqual(await edit(server, serial, `$INCLUDE ${part}`), [
      a("mail", last),
      a("www", 2),
    ]);
  });
}

test("in a cluster, a merged RRset takes the next serial and stays merged after the rebase", async (t) => {
  const shared = createSharedStore(t);
  const server = await startServer(t, shared, { lines: [a("www", 1)], revision: 1 });
  await server.put(a("www", 2));
  shared.revision = server.state.revision = 2;
  assert.deepEqual(
    [await edit(server, 1, a("www", 1, 60)), server.serial()],
    [[a("www", 2, 60)], 3],
  );
});

test("later changes survive a rollback past an export and a roll forward", async (t) => {
  const first = [a("back", 1), a("www", 1)];
  const server = await startServer(t, createSharedStore(t), { lines: first });
  await server.update(...["before", "between", "kept", "moved"].map((name) => a(name, 2)));
  for (const name of ["back", "www"]) await server.put(a(name, 2));
  const second = server.served();
  await edit(server, 10, ...second);
  await server.update("before 0 ANY A");
  for (const line of [a("back", 1), a("moved", 3), a("www", 3)]) await server.put(line);
  await edit(server, 1, ...first);
  await server.update("between 0 ANY A");
  const wanted = [a("back", 1), a("kept", 2), a("moved", 3), a("www", 3)];
  for (let round = 0; round < 2; round++) {
    assert.deepEqual(await edit(server, 10, ...second), wanted);
    assert.deepEqual(await edit(server, 1, ...first), wanted);
  }
  // An edit of the older file has not seen the export, whatever its serial.
  assert.deepEqual(await edit(server, 11, ...first, a("x", 1)), [...wanted, a("x", 1)]);
  assert.deepEqual(await edit(server, 10, ...second), wanted);
  assert.deepEqual(listReturned(server).slice(0, 2), [
    "between A, kept A",
    "back A, before A, between A",
  ]);
});

test("changes to an API zone also survive a rollback and a roll forward", async (t) => {
  const shared = createSharedStore(t);
  const zone = { file: "", isFromStore: true } as const;
  const lines = ["before", "between", "www"].map((name) => a(name, 1));
  shared.write(writesOfNewZone(APEX, setsOf(apexText(5), ...lines)));
  const server = await startServer(t, shared, { zone });
  server.writeFile(5, ...lines);
  await server.configure();
  await server.update("before 0 ANY A");
  await server.configure(zone);
  await server.update("between 0 ANY A");
  await server.configure();
  assert.deepEqual(server.served(), [a("www", 1)]);
});

test("a file has the same effect when it is applied again, even without an export", async (t) => {
  const server = await startServer(t, createSharedStore(t));
  await server.update(a("gone", 1), a("moved", 1));
  const both = server.served();
  await edit(server, 10, ...both);
  for (let round = 0; round < 2; round++) {
    assert.deepEqual(await edit(server, 11, a("moved", 2)), [a("moved", 2)]);
    assert.deepEqual(await edit(server, 1), both);
    assert.deepEqual(await edit(server, 20, a("x", 1)), [...both, a("x", 1)]);
    assert.deepEqual(await edit(server, 10, ...both), both);
    assert.deepEqual(await edit(server, 20, a("x", 1)), [...both, a("x", 1)]);
  }
  assert.deepEqual(new Set(listReturned(server)), new Set(["gone A, moved A"]));
});

test("rolling forward takes back the TTL of the older file", async (t) => {
  const server = await startServer(t, createSharedStore(t), { lines: [a("www", 1)] });
  await server.put(a("www", 2));
  await edit(server, 10, a("www", 2));
  await edit(server, 1, a("www", 1));
  assert.deepEqual(await edit(server, 2, a("www", 1, 60)), [a("www", 2, 60)]);
  assert.deepEqual(await edit(server, 10, a("www", 2)), [a("www", 2)]);
});

for (const [what, revision, serial] of [
  ["on one server", undefined, 2],
  ["in a cluster that keeps its serial", 1, 1],
] as const) {
  test(`a deletion outlasts a rollback to a file without the record ${what}`, async (t) => {
    const shared = createSharedStore(t);
    const server = await startServer(t, shared, { revision });
    const bring = (serial: number, ...lines: string[]) => {
      if (revision) server.state.revision = ++shared.revision;
      return edit(server, serial, ...lines);
    };
    if (revision) await server.commit({ pin: true });
    await bring(serial, a("new", 1));
    await server.update("new 0 ANY A");
    for (let round = 0; round < 2; round++) {
      await bring(1);
      assert.deepEqual(await bring(serial, a("new", 1)), []);
    }
    await bring(1);
    assert.deepEqual(await bring(9, a("new", 1)), [a("new", 1)], "added again");
  });
}

test("a TTL that has lost a conflict on the way forward does not return", async (t) => {
  const server = await startServer(t, createSharedStore(t));
  await server.put(a("www", 2, 333));
  await edit(server, 10, a("www", 2, 333));
  await edit(server, 11, a("www", 2, 55));
  await edit(server, 1);
  await server.put(a("www", 2, 99));
  assert.deepEqual(await edit(server, 11, a("www", 2, 55)), [a("www", 2, 55)]);
  assert.deepEqual(await edit(server, 1), [a("www", 2, 333)]);
});

longTest("a large export is rolled back outside the control thread", async (t) => {
  const shared = createSharedStore(t);
  const server = await startServer(t, shared, { tableMiB: 64 });
  const lines = bulk(100);
  await server.put(...lines);
  await server.edit(10, ...lines);
  await server.commit({ pin: true });
  const file = join(shared.folder, "small");
  writeFileSync(file, apexText(1));
  const { zone, digest } = readZone({ apex: APEX, file, steered: [] });
  const small = { ...zone, digest, apex: APEX, steered: buildIndexOfSteeredNames([]) };
  const onMany = () => assert.fail("it takes long");
  assert.throws(() => overlayRows({ stateFolder: shared.folder }, small, onMany), /takes long/);
  await server.edit(1);
  assert.equal(server.served().length, lines.length);
});

longTest("an export of 100 MB is loaded and rolled back", async (t) => {
  const server = await startServer(t, createSharedStore(t), { tableMiB: 512, lines: [] });
  const lines = bulk(2050);
  assert.equal((await server.put(...lines)).outcome, "done");
  assert.equal((await edit(server, 10, ...lines, a("new", 1))).length, lines.length + 1);
  assert.equal((await edit(server, 1)).length, lines.length);
});

longTest(
  "a large merge waits for the server that has claimed it, until the claim is old",
  async (t) => {
    const shared = createSharedStore(t);
    const server = await startServer(t, shared, { tableMiB: 64, revision: 1 });
    const noise = () =>
      randomBytes(37_500)
        .toString("base64")
        .replace(/.{250}/g, " $&");
    const lines = Array.from({ length: 30 }, (_, i) => `n${i} 300 TXT${noise()}`);
    await server.put(...lines);
    shared.revision = server.state.revision = 2;
    await server.edit(10, ...lines);
    const key = { scope: zoneScope(APEX), key: "claim" };
    const claim = (atMs: number) =>
      shared.write([
        {
          kind: "put",
          ...key,
          value: Buffer.from(JSON.stringify({ name: "other", revision: 2, atMs })),
        },
      ]);
    claim(Date.now());
    const merged = server.commit({ pin: true });
    assert.equal(await Promise.race([merged, pause(1000, "waits")]), "waits");
    claim(0);
    assert.deepEqual([(await merged).outcome, shared.reader.get(key).value], ["done", null]);
  },
);

test("a change that has won against a rollout outlasts the rollback of the next export", async (t) => {
  const shared = createSharedStore(t);
  const server = await startServer(t, shared, { lines: [a("mail", 1)] });
  await server.put(a("mail", 2));
  await edit(server, 10, a("mail", 2));
  await edit(server, 1, a("mail", 1));
  const file = join(shared.folder, "staged");
  writeFileSync(file, `${apexText(2)}${a("mail", 3)}\n`);
  server.loop.rows.stage({ zones: [{ ...server.loop.core.zones.get(APEX)!.zone, file }] });
  await server.commit({ sets: setsOf(a("mail", 4)), author: { by: "test" } });
  assert.deepEqual(await edit(server, 2, a("mail", 3)), [a("mail", 4)]);
  const point = computeStorePoint(shared.reader, shared.reader.head().version);
  const source = server.loop.rows.served(APEX).file.slice(0, 12);
  const line = `; azimuth export of ${source} with the changes up to ${point}:`;
  await edit(server, 30, line, a("mail", 4));
  assert.deepEqual(await edit(server, 2, a("mail", 3)), [a("mail", 4)]);
});

test("changes win against a rollout also with the old value or beside a CNAME, unless they cancel", async (t) => {
  const shared = createSharedStore(t);
  const server = await startServer(t, shared, { lines: [a("back", 1), a("twice", 1)] });
  await server.put(a("back", 2), a("gone", 2));
  const file = join(shared.folder, "staged");
  const staged = [a("back", 3), a("gone", 3), a("twice", 3), "www CNAME back"];
  writeFileSync(file, `${apexText(2)}${staged.join("\n")}\n`);
  server.loop.rows.stage({ zones: [{ ...server.loop.core.zones.get(APEX)!.zone, file }] });
  await server.put(a("twice", 2), a("www", 2));
  await server.put(a("back", 1), a("twice", 1));
  await server.update("gone 0 ANY A");
  assert.deepEqual(await edit(server, 2, ...staged), [a("back", 1), a("twice", 3), a("www", 2)]);
});

test("a deletion survives a rollback to before the record existed, and the return of its export", async (t) => {
  const server = await startServer(t, createSharedStore(t), { lines: [] });
  await edit(server, 2, a("app", 1));
  await server.put(a("app", 2));
  await edit(server, 10, a("app", 2));
  await server.update("app 0 ANY A");
  await edit(server, 1);
  assert.deepEqual([await edit(server, 10, a("app", 2)), listReturned(server)], [[], ["app A"]]);
});

test("an address that has replaced a CNAME gives way to an older file, and returns with the newer one", async (t) => {
  const server = await startServer(t, createSharedStore(t), { lines: [a("www", 1)] });
  await edit(server, 2, "www CNAME app");
  await server.update("www 0 ANY CNAME", a("www", 2));
  assert.deepEqual(await edit(server, 1, a("www", 1)), [a("www", 1)]);
  assert.deepEqual(await edit(server, 2, "www CNAME app"), [a("www", 2)]);
});
