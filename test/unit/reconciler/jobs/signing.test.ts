// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Piscina } from "piscina";
import { fault } from "../../../../src/base/common/faults.ts";
import { computePolicyVersion } from "../../../../src/serving/sign/variants.ts";
import { liveExtents } from "../../../../src/serving/table/live-memory.ts";
import { until, zoneText } from "../../../support/daemon.ts";
import {
  APEX,
  configText,
  createLoops,
  DAY,
  newKey,
  START,
  signOrder,
} from "../../../support/dnssec/signed-loops.ts";
import { longTest } from "../../../support/long.ts";

const SIGNED = signOrder(newKey());
const SPEC = SIGNED.spec;

const config = (endpoints: number, more = ""): string =>
  configText(endpoints, "plain.example: { file: plain.example.zone }").replace(
    "policies: {",
    `policies: { ${more}`,
  );

function createScene(t: TestContext, first = SIGNED) {
  const server = createLoops(t).signer(first);
  const { loop } = server;
  loop.signing.use(({ apex }) => (apex === APEX ? server.order : { kind: "plain" }));
  const settle = () => server.idle().then(server.verify);
  return {
    loop,
    header: server.header,
    expiry: () => loop.signing.factsOf(APEX).windows[0].expiration,
    settle,
    configure: (text: string) => server.configure(text).then(settle),
    edit: (text: string, apex = APEX) => server.edit(text, apex).then(settle),
    /** Changes the order that signs, or gives one of another kind. */
    change: (fields: object) => server.change({ ...SIGNED, ...fields }).then(settle),
    extents: () => [...liveExtents(loop.publisher.image)].length,
  };
}

test("a zone is served signed, keeps its source, and is renewed while its file is broken", async (t) => {
  const scene = createScene(t);
  await scene.configure(config(2));
  const { signed, serial, signing } = scene.header();
  assert.deepEqual([signed, signing.source.signed, signing.source.serial], [true, false, 1]);
  assert.equal(scene.loop.inForce(APEX).header.serial, 1);
  assert.equal(scene.header("plain.example.").signing, undefined);
  const [expiry, extents] = [scene.expiry(), scene.extents()];
  await scene.edit(zoneText(2, "a A 192.0.2"));
  await scene.change({ nowSecs: START + 4 * DAY });
  assert.equal(scene.expiry(), expiry + 4 * DAY);
  assert.ok(scene.header().serial > serial);
  assert.equal(scene.loop.core.zones.get(APEX).phase, "stale");
  assert.equal(scene.extents(), extents);
});

test("steering takes effect only with its signatures, and the old signatures are removed afterwards", async (t) => {
  const scene = createScene(t);
  const { core, signing } = scene.loop;
  await scene.configure(config(2));
  const seen: string[][] = [];
  signing.onServed(() => seen.push(signing.factsOf(APEX).versions.web));
  const before = computePolicyVersion(core.desired, "web");
  // The other policy gives this one another number.
  await scene.configure(config(3, "aaa: { pool: web },"));
  const now = computePolicyVersion(core.desired, "web");
  assert.deepEqual([seen[0], seen.at(-1)], [[before, now].sort(), [now]]);
  assert.equal(core.serving, null);
});

test("steering beyond the budget is refused, and edits and renewals go on", async (t) => {
  const scene = createScene(t);
  const { core } = scene.loop;
  await scene.configure(config(2));
  const expiry = scene.expiry();
  await scene.configure(config(40));
  assert.match(core.refusal[0].key, /^DNSSEC_/);
  assert.equal(core.serving.desired.pools[0].endpoints.length, 2);
  await scene.edit(zoneText(5));
  assert.equal(scene.header().signing.source.serial, 5);
  await scene.change({ nowSecs: START + 4 * DAY });
  assert.equal(scene.expiry(), expiry + 4 * DAY);
  await scene.change({ nowSecs: START + 4 * DAY, variantsMax: 1000 });
  assert.deepEqual(
    [core.serving, core.refusal, scene.loop.signing.faultOf(APEX)],
    [null, [], null],
  );
});

test("without its key a zone stays as it is, others go on, and its edit is served with the key", async (t) => {
  const scene = createScene(t);
  await scene.configure(config(2));
  const missing = fault("DNSSEC_FAILED", { file: "key", line: 0, column: 0 }, "it is missing");
  await scene.change({ kind: "blocked", fault: missing });
  await scene.edit(zoneText(7));
  await scene.edit(zoneText(8), "plain.example.");
  assert.deepEqual(
    [scene.header().signing.source.serial, scene.header("plain.example.").serial],
    [1, 8],
  );
  assert.deepEqual(scene.loop.core.zones.get(APEX).faults, [missing]);
  await scene.change({});
  await scene.settle();
  assert.deepEqual([scene.header().signing.source.serial, scene.header().signed], [7, true]);
  assert.equal(scene.loop.core.zones.get(APEX).phase, "loaded");
});

longTest(
  "a zone that cannot be signed reports the current reason, not the first one",
  async (t) => {
    const [first, next] = ["it cannot be fetched", "there is no copy"].map((detail) =>
      fault("DNSSEC_KEY_MISSING", { file: "key", line: 0, column: 0 }, detail),
    );
    const scene = createScene(t, { kind: "blocked", fault: first });
    await scene.configure(config(2));
    await scene.change({ kind: "blocked", fault: next });
    assert.deepEqual(scene.loop.core.zones.get(APEX).faults, [next]);
    await scene.change({});
    assert.deepEqual([scene.header().signed, scene.loop.core.zones.get(APEX).faults], [true, []]);
  },
);

test("a served zone gets signed in place, and unsigned again with a higher serial", async (t) => {
  const scene = createScene(t, { kind: "plain" });
  await scene.configure(config(2));
  const { shardRefs } = scene.header();
  await scene.change({});
  const { signing, serial } = scene.header();
  assert.deepEqual(signing.source.shardRefs, shardRefs);
  await scene.change({ spec: { ...SPEC, step: 2, keys: [] } });
  assert.deepEqual([scene.header().signed, scene.header().serial > serial], [false, true]);
});

longTest("signing stops when its zone is removed, and nothing waits for it", async (t) => {
  const server = createLoops(t).signer(SIGNED);
  const { loop } = server;
  await server.configure(config(2));
  const made = loop.signing.signaturesMade();
  const run = t.mock.method(Piscina.prototype, "run");
  void server.edit(zoneText(2, "$GENERATE 1-20000 h$ A 192.0.2.1"));
  await until("it signs", () => run.mock.calls.some((one) => one.arguments[1].name === "sign"));
  const { signal } = run.mock.calls.find((one) => one.arguments[1].name === "sign").arguments[1];
  const removed = server.configure(config(2).replace(/example\.org: \{.*?dnssec: on \},/, ""));
  await setImmediate();
  assert.deepEqual([loop.serving.isRunning(), loop.serving.ofZone(APEX).kind], [false, "served"]);
  await removed;
  assert.deepEqual([signal.aborted, loop.signing.signaturesMade()], [true, made]);
});
