// SPDX-License-Identifier: Apache-2.0
/** The signing stage beside late jobs, refused versions, a full table and a busy pool. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { pathToFileURL } from "node:url";
import { fault } from "../../../src/base/common/faults.ts";
import { mixHash } from "../../../src/base/common/hash.ts";
import { runSignJob } from "../../../src/reconciler/compile/sign-job.ts";
import { isBusy } from "../../../src/reconciler/core/publication.ts";
import { createSignedTable } from "../../../src/reconciler/jobs/table-zones.ts";
import { computePolicyVersion } from "../../../src/serving/sign/variants.ts";
import { servingConfiguration } from "../../../src/steering/planning/state.ts";
import { createFolder } from "../../support/control.ts";
import { zoneText } from "../../support/daemon.ts";
import {
  APEX,
  COMPILER,
  configText,
  createLoops,
  DAY,
  newKey,
  START,
  signOrder,
} from "../../support/dnssec/signed-loops.ts";
import { rounds } from "../../support/long.ts";

const KEY = newKey();
const PLAIN = "plain.example.";
const LATER = signOrder(KEY, START + 4 * DAY);

async function startSigner(t: TestContext, text = configText(), tableMiB?: number) {
  const loops = createLoops(t, tableMiB);
  const server = loops.signer(signOrder(KEY));
  const { core, signing } = server.loop;
  signing.use(({ apex }) => (apex === PLAIN ? { kind: "plain" } : server.order));
  await server.configure(text);
  const expiry = (): number => signing.factsOf(APEX)!.windows[0]!.expiration;
  /** A zone whose publication is refused is looked at again only at a tick. */
  const renew = (isDone: () => unknown): Promise<void> => {
    server.order = LATER;
    signing.changed([APEX]);
    return loops.until(() => isDone() && server.isIdle());
  };
  return { server, core, signing, expiry, renew, until: loops.until };
}

/** About 600 kB. */
const bulky = (serial: number): string =>
  zoneText(serial, `$GENERATE 1-120 a$ TXT ${`"${`${serial}`.repeat(250)}" `.repeat(20)}`);

test("a job that ends after the steering has changed is not served as it is", async (t) => {
  const { server, core, signing } = await startSigner(t);
  const states = [core.desired];
  await server.configure(configText(3));
  const inForce = createSignedTable(() => server.loop.publisher.image).zoneOf(APEX);
  const built = runSignJob({ ...signOrder(KEY), inForce, source: null, states }).value;
  const seen = new Set<string>();
  signing.onServed(() => seen.add(`${signing.factsOf(APEX)!.versions["web"]}`));
  server.loop.feed({ kind: "zone-signed", now: performance.now(), apex: APEX, built, fault: null });
  await server.change(server.order);
  assert.deepEqual([...seen], [computePolicyVersion(core.desired, "web")]);
});

test("a version that cannot be signed does not block new steering for the zone in force", async (t) => {
  const { server, core, signing } = await startSigner(t);
  await server.edit(zoneText(2, "@ NSEC example.org. SOA NS"));
  assert.equal(signing.faultOf(APEX)?.key, "DNSSEC_SOURCE_SIGNED");
  const refusals: unknown[] = [];
  signing.onServed(() => refusals.push(...core.refusal));
  await server.configure(configText(3));
  await server.idle();
  assert.deepEqual([refusals, core.refusal, core.serving], [[], [], null]);
  assert.deepEqual(signing.factsOf(APEX)!.versions["web"], [
    computePolicyVersion(core.desired, "web"),
  ]);
  assert.equal(signing.faultOf(APEX)?.key, "DNSSEC_SOURCE_SIGNED");
});

test("steering that lacks a policy of a stale zone is refused, not awaited", async (t) => {
  const both = configText()
    .replace("policies: {", "policies: { old: { pool: web },")
    .replace("www: web", "www: web, ftp: old");
  const { server, core } = await startSigner(t, both);
  server.write(`${APEX}zone`, "broken");
  await server.configure(configText(3));
  assert.deepEqual([core.refusal[0]?.key, isBusy(core)], ["TABLE_REFERENCE", false]);
});

test("a zone that does not fit into the table holds up no renewal of another", async (t) => {
  const text = configText(2, "plain.example: { file: plain.example.zone }");
  const { server, core, expiry, renew } = await startSigner(t, text, 1);
  const before = expiry();
  for (const serial of [2, 3]) await server.edit(bulky(serial), PLAIN);
  assert.equal(core.refusal[0]?.key, "TABLE_FULL");
  const { refused } = server.loop.last;
  await renew(() => server.loop.last.refused > refused + 1);
  assert.deepEqual([expiry(), core.refusal[0]?.key], [before + 4 * DAY, "TABLE_FULL"]);
});

test("a renewal that does not fit into the table is signed once, and offered again", async (t) => {
  const { server, core, signing, renew, until } = await startSigner(t, configText(), 1);
  await server.edit(bulky(2).replace("1-120", "1-40"));
  await renew(() => core.refusal.length > 0);
  assert.equal(core.refusal[0]?.key, "TABLE_FULL");
  const [made, refused] = [signing.signaturesMade(), server.loop.last.refused];
  await until(() => server.loop.last.refused >= refused + 2);
  assert.equal(signing.signaturesMade(), made);
});

test("a zone that waits for the pool is not planned again after each job", async (t) => {
  const apexes = Array.from({ length: 24 }, (_, i) => `z${i}.example`);
  const zones = apexes.map((apex) => `${apex}: { file: many.zone }`).join();
  const loops = createLoops(t);
  const server = loops.signer({ kind: "plain" });
  server.write("many.zone", zoneText(1, "$GENERATE 1-130 a$ TXT a"));
  await server.configure(configText(2, zones));
  const order = signOrder(KEY);
  let asked = 0;
  server.loop.signing.use(() => {
    asked += 1;
    return order;
  });
  await server.change(order);
  await loops.until(() => apexes.every((apex) => server.header(`${apex}.`)?.signed));
  assert.ok(asked < 6 * apexes.length, `${asked} looks`);
});

test("changes at random moments never serve steering without its signatures, and all finish", async (t) => {
  const { server, core, signing, until } = await startSigner(t);
  const { loop } = server;
  let seed = Number(process.env["SEED"] ?? 1);
  const below = (n: number): number => mixHash(seed++) % n;
  let [serial, days, uncovered] = [1, 0, 0];
  const inForce = (): string => computePolicyVersion(servingConfiguration(core).desired, "web");
  signing.onServed(() => {
    if (!signing.factsOf(APEX)!.versions["web"]!.includes(inForce())) uncovered += 1;
  });
  // More names than the control thread signs by itself.
  const edit = (more = "") =>
    server.edit(zoneText(++serial, `$GENERATE 1-${130 + below(3)} a$ TXT ${below(2)}`, more));
  const missing = fault("DNSSEC_KEY_MISSING", { file: "key", line: 0, column: 0 }, "it is missing");
  const actions = [
    () => edit(),
    () => edit(),
    () => edit(["broken", "@ NSEC example.org. SOA NS"][below(2)]),
    () => server.configure(configText(1 + below(3))),
    () => server.configure(configText([1, 2, 40][below(3)])),
    () => server.change(signOrder(KEY, START + (days += 4) * DAY)),
    () => server.change(signOrder(KEY, START + days * DAY)),
    () => below(3) === 0 && server.change({ kind: "blocked", fault: missing }),
  ];
  for (let i = Number(process.env["STEPS"] ?? rounds(60, 200)); i > 0; i -= 1) {
    void actions[below(actions.length)]!();
    let ticks = below(12);
    await until(() => ticks-- === 0);
    server.verify();
  }
  void server.change(signOrder(KEY, START + days * DAY));
  void server.configure(configText(4));
  void edit();
  await until(() => server.isIdle() && !isBusy(core));
  await server.idle();
  const { source, facts } = server.header()!.signing!;
  assert.deepEqual(
    [uncovered, source.serial, facts.versions["web"], core.refusal, loop.signing.faultOf(APEX)],
    [0, serial, [computePolicyVersion(core.desired, "web")], [], null],
  );
  assert.ok(facts.windows[0]!.expiration > START + (days + 10) * DAY);
});

test("the death of a thread that signs leaves the zone in force, and the edit is signed later", async (t) => {
  const { folder, write } = createFolder(t);
  const entry = write(
    "compiler.mjs",
    `import { existsSync, writeFileSync } from "node:fs";
     import * as real from "${COMPILER}";
     export * from "${COMPILER}";
     export function sign(task) {
       if (existsSync("${folder}/died")) return real.sign(task);
       writeFileSync("${folder}/died", "");
       process.exit(1);
     }`,
  );
  const loops = createLoops(t, 32, pathToFileURL(entry));
  const server = loops.signer(signOrder(KEY));
  await server.configure();
  const serial = () => server.header()!.signing!.source.serial;
  await server.edit(zoneText(9, "$GENERATE 1-5000 a$ A 192.0.2.1"));
  assert.deepEqual([serial(), server.loop.signing.faultOf(APEX)?.key], [1, "DNSSEC_FAILED"]);
  const now = performance.now.bind(performance);
  t.mock.method(performance, "now", () => now() + 60_000);
  await loops.until(() => serial() === 9);
  assert.equal(server.loop.signing.faultOf(APEX), null);
  server.verify();
});
