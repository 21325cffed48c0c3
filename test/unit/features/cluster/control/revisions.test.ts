// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { type Fault, fault } from "../../../../../src/base/common/faults.ts";
import { createRevisions } from "../../../../../src/features/cluster/control/revisions.ts";
import { createZoneActions } from "../../../../../src/features/zones/actions.ts";
import { createCore } from "../../../../../src/reconciler/core/core.ts";
import { createServingView } from "../../../../../src/reconciler/core/serving.ts";
import type { ZoneRecord } from "../../../../../src/reconciler/core/state.ts";
import { putZone } from "../../../../../src/reconciler/core/zone-table.ts";
import { reloadAll } from "../../../../../src/reconciler/service-host/settled.ts";
import type { ClusterReport } from "../../../../../src/runtime/threads/cluster-messages.ts";
import { createArena } from "../../../../../src/serving/table/arena.ts";
import { createImage } from "../../../../../src/serving/table/table-image.ts";
import { NOTHING_DESIRED } from "../../../../../src/steering/planning/state.ts";
import { createFolder } from "../../../../support/control.ts";

const faultIn = (file: string): Fault =>
  fault("FILE_UNREADABLE", { file, line: 0, column: 0 }, "gone");

/** A server that has read revision 7, on a clock that runs fast. */
function openServer(t: TestContext) {
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const core = createCore();
  const last = { publications: 0, compilations: 0 };
  const desired = { ...NOTHING_DESIRED, keys: [{ secretFile: "/secret" }] };
  const none: readonly Fault[] = [];
  const loaded = { node: { cluster: {} }, state: desired, revision: 7 };
  const state = {
    loaded,
    isConfigured: true,
    isRefused: false,
    faults: none,
    credentialFaults: none,
    unapplied: [],
  };
  const jobs = { count: 0, awaitsKeys: false, missed: [] as string[] };
  const news: ClusterReport[] = [];
  const parts = {
    storeVersion: (): number | null => 0,
    configuration: { state, reload: () => true },
    files: { check() {}, isChecking: () => false },
    loop: {
      core,
      last,
      overridden: new Map(),
      received: { concernsRevision: () => true },
      signing: {
        keys: {
          whyUnsaved: () => null,
          missed: () => jobs.missed,
          forgetMissed: () => jobs.missed.splice(0),
        },
      },
      serving: createServingView(core, {
        isRunning: () => jobs.count > 0,
        awaitsKeys: () => jobs.awaitsKeys,
      }),
      publisher: { image: createImage(createArena(new Uint8Array(0))) },
    },
    review: { beginReport: () => async () => [] },
    cluster: { clockOffsetMs: () => 0, latestRevision: () => 7 },
    strategies: { versions: () => "" },
    certificates: { warnings: () => none },
    post: (one: ClusterReport) => news.push(one),
  };
  const revisions = createRevisions(
    parts as never,
    async () => jobs.awaitsKeys && reloadAll(parts as never),
  );
  return {
    parts,
    jobs,
    state,
    revisions,
    pass(ms: number): void {
      now += ms;
      revisions.tick();
    },
    setZone(record: Partial<ZoneRecord>, primaries: readonly string[] = []): void {
      const zone = { apex: "example.org.", steered: [], transfer: { primaries } };
      const sound = { zone, phase: "loaded", faults: [], waiting: null, compiling: false };
      putZone(core.zones, zone.apex, { ...sound, ...record } as ZoneRecord);
      last.compilations += 1;
    },
    /** Revision, whether its configuration is used, and the number of errors. */
    reports: () =>
      news.flatMap((one) =>
        one.kind === "loaded" ? `${one.revision} ${one.inForce} ${one.reasons.length}` : [],
      ),
    warnings: () => news.findLast((one) => one.kind === "serving")?.report.warnings,
  };
}

test("E1: a revision is reported when it is compiled, and again when a zone breaks or is repaired", async (t) => {
  const { revisions, pass, setZone, reports } = openServer(t);
  setZone({ compiling: true });
  await revisions.load(7);
  pass(60_000);
  assert.deepEqual(reports(), []);
  for (const record of [{}, { phase: "stale", faults: [faultIn("/zone")] } as const, {}, {}]) {
    setZone(record);
    pass(250);
  }
  assert.deepEqual(reports(), ["7 true 0", "7 true 1", "7 true 0"]);
});

test("a revision that is known and never arrives is a warning", (t) => {
  const { revisions, parts, state, pass } = openServer(t);
  pass(60_000);
  parts.cluster.latestRevision = () => 8;
  pass(250);
  assert.deepEqual(revisions.warnings(), []);
  pass(5000);
  assert.deepEqual(revisions.warnings(), ["revision 7 is served, not 8: see azimuth fleet"]);
  state.loaded.revision = 8;
  assert.deepEqual(revisions.warnings(), []);
});

test("E1: a revision that was refused is reported once more when it can be used", async (t) => {
  const { revisions, state, pass, reports } = openServer(t);
  Object.assign(state, { isRefused: true, faults: [faultIn("/azimuth.yaml")] });
  await revisions.load(8);
  Object.assign(state, { isRefused: false, faults: [], loaded: { ...state.loaded, revision: 8 } });
  pass(250);
  assert.deepEqual(reports(), ["8 false 1", "8 true 0"]);
});

test("E1: a revision waits for late keys, and the server still reports its status meanwhile", async (t) => {
  const { revisions, jobs, pass, reports, warnings } = openServer(t);
  jobs.awaitsKeys = true;
  await revisions.load(7);
  assert.deepEqual([reports(), warnings(), revisions.settled()], [[], [], 0]);
  jobs.awaitsKeys = false;
  pass(250);
  assert.deepEqual([reports(), revisions.settled()], [["7 true 0"], 7]);
});

test("E1: keys that never arrive fail their revision, but no later one", async (t) => {
  const { revisions, jobs, state, pass, reports } = openServer(t);
  jobs.awaitsKeys = true;
  await revisions.load(7);
  Object.assign(jobs, { awaitsKeys: false, missed: ["example.org."] });
  pass(250);
  assert.equal(reports().at(-1), "7 true 1");
  state.loaded.revision = 8;
  await revisions.load(8);
  assert.equal(reports().at(-1), "8 true 0");
});

test("E1: a revision whose zone still lacks its keys is not reported as served", async (t) => {
  const { revisions, setZone, reports } = openServer(t);
  const awaited = fault("DNSSEC_KEY_AWAITED", { file: "key", line: 0, column: 0 }, "it is fetched");
  setZone({ phase: "failed", faults: [awaited] });
  await revisions.load(7);
  assert.deepEqual(reports(), ["7 true 1"]);
});

test("E2: a missing secret is a fault of the revision, but a local file or secondary zone is not", async (t) => {
  const { revisions, state, pass, setZone, reports, warnings } = openServer(t);
  setZone({ phase: "failed", faults: [faultIn("/zone")] }, ["primary"]);
  state.credentialFaults = [faultIn("/secret"), faultIn("/token")];
  await revisions.load(7);
  state.credentialFaults = [faultIn("/token")];
  pass(250);
  assert.deepEqual(reports(), ["7 true 1", "7 true 0"]);
  assert.deepEqual(warnings(), ["/token error FILE_UNREADABLE gone"]);
});

test("a reload fails while its zones are still being compiled", async (t) => {
  const { parts, pass, setZone } = openServer(t);
  setZone({ compiling: true });
  const reloaded = reloadAll(parts as never);
  pass(60_000);
  const { ok, reasons, isPending } = await reloaded;
  assert.deepEqual([ok, isPending], [false, true]);
  assert.match(reasons.join(), /still running/);
});

test("a reload in a cluster names `apply`, and the files whose edits it ignores", async (t) => {
  const { parts, setZone } = openServer(t);
  const { ok, warnings } = await reloadAll(parts as never);
  assert.match(`${ok} ${warnings}`, /^true .*revision 7.*azimuth apply/);

  const { folder, write } = createFolder(t);
  mkdirSync(join(folder, "state/cluster/config"), { recursive: true });
  const [file, own] = [write("state/cluster/config/zone", "old"), write("zone", "new")];
  const desired = () => ({ zones: [{ apex: "example.org.", file }] });
  const places = { configFile: join(folder, "azimuth.yaml"), stateFolder: join(folder, "state") };
  const loop = { ...parts.loop, feed() {} };
  const actions = createZoneActions({
    ...parts,
    desired,
    loop,
    now: () => 0,
    awaitSaved() {},
    ...places,
  } as never);
  setZone({});
  utimesSync(own, 0, 0);
  assert.equal((await actions.order("example.org.", "reload"))?.ok, true);
  utimesSync(own, 0, Date.now() / 1000 + 5);
  const refused = await actions.order("example.org.", "reload");
  assert.match(`${refused?.ok} ${refused?.reasons}`, /^false .*zone has edits.*azimuth apply/);
});

test("a flush in a cluster leaves the file of the revision alone", async (t) => {
  const { loop } = openServer(t).parts;
  const desired = () => ({ zones: [{ apex: "example.org.", transfer: { primaries: [] } }] });
  const transfer = { ask: () => assert.fail("it was flushed") };
  const actions = createZoneActions({ desired, loop, transfer, hasCluster: true } as never);
  const result = await actions.order("example.org.", "flush");
  assert.match(`${result?.ok} ${result?.reasons}`, /^true .*azimuth export/);
});

test("E1: the result of a superseded job is not reported", async (t) => {
  const { revisions, jobs, pass, setZone, reports } = openServer(t);
  jobs.count = 1;
  setZone({ phase: "stale", faults: [faultIn("/zone")] });
  await revisions.load(7);
  jobs.count = 0;
  setZone({});
  pass(250);
  assert.deepEqual(reports(), ["7 true 0"]);
});

test("E2: a zone of the API that no signer has sent is no fault of a revision", async (t) => {
  const { revisions, parts, reports } = openServer(t);
  parts.signedZones = { isCurrent: () => false, warnings: () => ["no signer"] };
  await revisions.load(7);
  parts.loop.received.concernsRevision = () => false;
  await revisions.load(7);
  assert.deepEqual(reports(), ["7 true 1", "7 true 0"]);
});
