// SPDX-License-Identifier: Apache-2.0
/** The verbs of `azimuth zone`, against the real API behind a real socket. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { fault } from "../../../../src/base/common/faults.ts";
import { view, zone } from "../../app/api/sample.ts";
import { type AllActions, run as runLine, runnerFor, serveView } from "../../app/cli/fake.ts";

const place = { file: "/etc/here/z", line: 3, column: 5 };
const error = fault("ZONE_RDATA", place, "A: 1.2.3");
const warning = fault("ZONE_TTL_MIXED", place, "a A");
const steered = [{ owner: "www.example.org.", types: ["A"], policy: "nearest" }];

let server: Awaited<ReturnType<typeof serveView>>;
before(async () => {
  server = await serveView(
    view({ zoneStatus: (apex) => (apex === zone.zone ? { ...zone, steered } : null) }),
  );
});
after(() => server.close());

const run = (line: string, actions: Partial<AllActions> = {}) =>
  runLine(line, { controlSocket: async () => server.socketPath, ...actions });

test("check: prints findings, then a summary, and succeeds if there are only warnings", async () => {
  const good = await run("zone check example.org z");
  const read = "example.org serial 7, records 12, owners 5, not signed.\n";
  assert.deepEqual(good, { code: 0, out: `${read}No findings.\n`, err: "" });
  const of = (faults: readonly (typeof error)[], refused: boolean): Partial<AllActions> => ({
    checkZone: async ({ apex }) => ({
      faults,
      zone: refused ? null : { apex, serial: 7, records: 12, owners: 5, signed: true },
    }),
  });
  const warned = await run("zone check example.org z", of([warning], false));
  assert.equal(warned.code, 0);
  assert.match(warned.out, /^z:3:5 warning ZONE_TTL_MIXED [\s\S]*owners 5, signed\.\n$/);
  const refused = await run("zone check example.org z", of([error], true));
  assert.deepEqual([refused.code, refused.err], [1, ""]);
  assert.match(
    refused.out,
    /^z:3:5 error ZONE_RDATA [\s\S]*\nA server would refuse this file\.\n$/,
  );
  const json = await run("zone check --json example.org z", of([error], true));
  assert.deepEqual([json.code, JSON.parse(json.out).zone], [1, null]);
  const unread = await run("zone check example.org z -c c.yaml", {
    checkZone: async () => ({ error: "c.yaml has errors", faults: [error] }),
  });
  assert.deepEqual([unread.code, unread.out], [1, ""]);
  assert.match(unread.err, /ZONE_RDATA[\s\S]*\nazimuth: c\.yaml has errors\n$/);
});

test("diff: prints lines, colours or JSON, and exits like diff(1)", async () => {
  const requests: unknown[] = [];
  const lines = [
    { sign: "-", text: "a. 1 IN A 192.0.2.1" },
    { sign: "+", text: "a. 1 IN A 192.0.2.2" },
  ] as const;
  const differing: Partial<AllActions> = {
    diffZone: async (request) => {
      requests.push(request);
      return { faults: [warning], lines };
    },
  };
  const told =
    "azimuth: not compared, because policies answer these names: www.example.org. A (nearest)\n";
  const some = await run("zone diff Example.org z", differing);
  assert.deepEqual(some, {
    code: 1,
    out: "- a. 1 IN A 192.0.2.1\n+ a. 1 IN A 192.0.2.2\n",
    err: told,
  });
  const served = "example.org. 60 IN A 192.0.2.1\n";
  assert.deepEqual(requests, [{ apex: "Example.org", file: "/etc/here/z", served, steered }]);
  const coloured = await run("zone diff example.org z --color always", differing);
  assert.match(coloured.out, /^\u001b\[31m- a\..*\n\u001b\[32m\+ a\./);
  const json = await run("zone diff example.org z --json", differing);
  const removed = ["a. 1 IN A 192.0.2.1"];
  const added = ["a. 1 IN A 192.0.2.2"];
  assert.deepEqual(JSON.parse(json.out), {
    zone: "example.org.",
    differences: 2,
    removed,
    added,
    steered,
  });
  assert.deepEqual([json.code, json.err], [1, ""]);
  assert.deepEqual(await run("zone diff example.org z"), { code: 0, out: "", err: told });
  const broken: Partial<AllActions> = { diffZone: async () => ({ faults: [error], lines: null }) };
  const refused = await run("zone diff example.org z", broken);
  assert.deepEqual([refused.code, refused.out], [2, ""]);
  assert.match(refused.err, /^z:3:5 error ZONE_RDATA /);
  assert.equal((await run("zone diff example.com z")).code, 2);

  assert.equal((await runLine("zone diff example.org z --socket /nowhere/s")).code, 3);
});

test("dump prints the zone, and reload, refresh, retransfer and notify report their results", async () => {
  const dump = await run("zone dump example.org");
  assert.deepEqual(dump, { code: 0, out: "example.org. 60 IN A 192.0.2.1\n", err: "" });
  for (const [verb, said] of [
    ["reload", "The file is in force."],
    ["refresh", "The primaries are being asked for their serial."],
    ["retransfer", "The whole zone is being fetched."],
  ]) {
    const done = await run(`zone ${verb} example.org`);
    assert.deepEqual(done, { code: 0, out: `${said}\n`, err: "" });
  }
  const silent = await run("zone notify example.org");
  assert.equal(silent.code, 1);
  assert.match(silent.err, /no servers in `notify`/);
  assert.equal((await run("zone reload example.com")).code, 1);
});

test("zone status fails if a zone does not serve the content of its file", async (t) => {
  const v = view();
  const run = await runnerFor(t, v);
  const { zones } = v;
  const stale = { ...zone, state: "stale" } as const;
  Object.assign(v, { zones: () => [stale], zoneStatus: () => stale });
  assert.equal((await run("zone status")).code, 1);
  assert.equal((await run("zone status example.org")).code, 1);
  assert.equal((await run("zones")).code, 0);
  v.zones = zones;
  assert.equal((await run("zone status")).code, 0);
});

test("zones shows all zones or a single one", async (t) => {
  const run = await runnerFor(t, view());
  assert.match((await run("zones")).out, /^example\.org\. /m);
  assert.deepEqual(JSON.parse((await run("zones --json")).out), [zone]);
  const single = await run("zones Example.org");
  assert.deepEqual([single.code, single.err], [0, ""]);
  assert.match(single.out, /^zone {5}example\.org\.\nstate {4}loaded\nserial {3}2026112203\n/);
  assert.equal((await run("zone status")).out, (await run("zones")).out);
  assert.match(
    (await run("zone status example.org")).out,
    /^loaded {3}2026-11-22T10.*, \d+ d ago$/m,
  );
  assert.deepEqual(JSON.parse((await run("zones example.org --json")).out), {
    ...zone,
    access: "manage",
  });
  const none = await run("zones example.com");
  assert.deepEqual(none, { code: 1, out: "", err: "azimuth: There is no zone example.com.\n" });
  // A name is one part of the path, whatever is in it.
  const odd = await run("zones example.org?x");
  assert.equal(odd.err, "azimuth: There is no zone example.org?x.\n");
});
