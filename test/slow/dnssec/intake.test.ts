// SPDX-License-Identifier: Apache-2.0
/** How a server without keys takes zones from a signer, with real loops and a connection that misbehaves. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { fault } from "../../../src/base/common/faults.ts";
import type { OfferPage, ZonesQuestion } from "../../../src/cluster/signed/messages.ts";
import { computePolicyVersion } from "../../../src/serving/sign/variants.ts";
import { zoneText } from "../../support/daemon.ts";
import {
  APEX,
  configText,
  createLoops,
  DAY,
  newKey,
  START,
  signOrder,
} from "../../support/dnssec/signed-loops.ts";
import { longTest } from "../../support/long.ts";

const KEY = newKey();
const unreachable = () => Promise.reject(new Error("it cannot be reached"));

async function createPair(t: TestContext) {
  const loops = createLoops(t);
  const signer = loops.signer(signOrder(KEY));
  const edge = loops.receiver(signer.answer);
  edge.spec = signOrder(KEY).spec;
  const same = async () => {
    await loops.until(
      () => edge.header()?.signing && edge.digest() === signer.digest() && edge.intake!.isCurrent(),
    );
    edge.verify();
  };
  await Promise.all([signer.configure(), edge.configure()]);
  await same();
  return { ...loops, signer, edge, same, other: loops.signer };
}

test("a keyless server matches its signer's table through edits, faults, renewals and rollback", async (t) => {
  const { signer, edge, same, until } = await createPair(t);
  assert.equal(edge.header()!.signed, true);
  assert.equal(edge.loop.filesRead.zones.get(APEX), undefined);
  await signer.edit(zoneText(2, "b A 192.0.2.11"));
  await same();
  await signer.edit(zoneText(3, "b A 192.0.2"));
  await until(() => edge.record().phase === "stale");
  assert.deepEqual(edge.record().faults, signer.record().faults);
  await signer.change(signOrder(KEY, START + 4 * DAY));
  await same();
  assert.equal(edge.record().phase, "stale");
  await signer.edit(zoneText(3));
  await until(() => edge.record().phase === "loaded");
  await signer.change(signOrder(null, START + 4 * DAY, 5));
  await same();
  assert.equal(edge.header()!.signed, false);
});

test("new steering waits for its signatures, and comes with them if the version for both was missed", async (t) => {
  const { signer, edge, same, tick, until } = await createPair(t);
  const { core, signing } = edge.loop;
  const before = edge.digest();
  edge.connect(unreachable);
  await edge.configure(configText(3));
  await signer.configure(configText(3));
  await until(() => signer.loop.signing.factsOf(APEX)!.versions["web"]!.length === 1);
  await tick();
  assert.deepEqual(
    [edge.digest(), core.steeringDirty, edge.intake!.isCurrent()],
    [before, true, false],
  );
  const { publications } = edge.loop.last;
  edge.connect(signer.answer);
  await same();
  assert.equal(edge.loop.last.publications, publications + 1);
  assert.deepEqual(signing.factsOf(APEX)!.versions["web"], [
    computePolicyVersion(core.desired, "web"),
  ]);
});

test("steering whose signatures do not come is refused with the reason, until they do", async (t) => {
  const { signer, edge, same, until } = await createPair(t);
  const { core } = edge.loop;
  edge.connect(unreachable);
  await edge.configure(configText(3));
  await until(() => core.refusal.length > 0, 1000);
  assert.match(core.refusal[0]!.detail, /not signed for the new pools.*cannot be reached/);
  await signer.configure(configText(3));
  edge.connect(signer.answer);
  await same();
  assert.deepEqual([core.refusal, core.signingFaults.size], [[], 0]);
});

test("steering that follows a refusal waits for its signatures, and gets its own reason", async (t) => {
  const { edge, until } = await createPair(t);
  const { core, serving } = edge.loop;
  edge.connect(unreachable);
  core.refusal = [fault("TABLE_FULL", { file: "", line: 0, column: 0 }, "of an earlier change")];
  await edge.configure(configText(3));
  assert.equal(serving.ofSteering().kind, "pending");
  await until(() => serving.ofSteering().kind === "failed", 1000);
  assert.match(serving.ofSteering().faults[0].detail, /not signed for the new pools/);
});

test("a steered name goes on waiting while its signer is slow", async (t) => {
  const loops = createLoops(t);
  const edge = loops.receiver(() => new Promise(() => {}));
  await edge.configure();
  await loops.until(() => edge.record().held, 1000);
  const { serving } = edge.loop;
  const name = serving.ofSteeredName(APEX, `www.${APEX}`, serving.ofSteering());
  assert.deepEqual([serving.ofZone(APEX).kind, name.kind], ["failed", "pending"]);
});

test("the revision after one that the signer has refused does not inherit its trouble", async (t) => {
  const { edge, until } = await createPair(t);
  await edge.configure(configText(3));
  await until(() => /has not loaded revision 2/.test(edge.intake!.trouble()), 10_000);
  await edge.configure();
  assert.equal(edge.intake!.trouble(), "");
});

test("a server switches from a signer that lacks a key to one that renews the zone", async (t) => {
  const { signer, edge, until, other } = await createPair(t);
  const lost = fault("DNSSEC_KEY_MISSING", { file: "", line: 0, column: 0 }, "it is gone");
  await signer.change({ kind: "blocked", fault: lost });
  await until(() => edge.loop.signing.faultOf(APEX));
  await until(() => edge.turns > 0);
  const sound = other(signOrder(KEY, START + 4 * DAY));
  await sound.configure();
  edge.connect(sound.answer);
  await until(() => edge.digest() === sound.digest() && !edge.loop.signing.faultOf(APEX));
});

test("a zone that is signed for a later revision waits for it", async (t) => {
  const { signer, edge, same, until } = await createPair(t);
  const before = edge.digest();
  edge.connect(unreachable);
  await signer.configure(configText(3));
  await until(() => signer.loop.signing.factsOf(APEX)!.versions["web"]!.length === 1);
  edge.connect(signer.answer);
  edge.revision += 1;
  await until(() => /other pools or policies/.test(edge.intake!.trouble()), 10_000);
  assert.equal(edge.digest(), before);
  edge.revision -= 1;
  await edge.configure(configText(3));
  await same();
});

test("a lagging signer or a replayed page does not roll a zone back", async (t) => {
  const { signer, edge, same, until, other } = await createPair(t);
  const late = other(signOrder(KEY));
  await late.configure();
  const first = { kind: "zone-offers", after: { life: "", sequence: 0 } } as const;
  const old = await signer.answer(first);
  await signer.edit(zoneText(2, "b A 192.0.2.11"));
  await same();
  edge.connect(async () => old);
  await until(() => /different list of signed zones/.test(edge.intake!.trouble()), 1000);
  edge.connect(late.answer);
  await until(() => edge.intake!.trouble() === "");
  edge.revision = signer.revision = late.revision = late.settled = 2;
  late.settled = 1;
  await until(() => /older than the one here/.test(edge.intake!.trouble()), 10_000);
  assert.equal(edge.digest(), signer.digest());
  assert.ok(edge.turns > 0);
  await late.edit(zoneText(3));
  await until(() => edge.digest() === late.digest());
});

test("old records with fresh signatures wait while their signer is still loading the revision", async (t) => {
  const { signer, edge, same, until, other } = await createPair(t);
  const restored = other(signOrder(KEY, START + 4 * DAY));
  await restored.configure();
  await Promise.all([signer.configure(), edge.configure()]);
  await signer.edit(zoneText(2, "b A 192.0.2.11"));
  await same();
  const served = edge.digest();
  assert.ok(restored.header()!.serial > edge.header()!.serial);

  restored.revision = 2;
  edge.connect(restored.answer);
  const isRefused = () => /older than the one here/.test(edge.intake!.trouble());
  await until(() => isRefused() || edge.digest() !== served, 10_000);
  assert.equal(edge.digest(), served);

  await restored.edit(zoneText(2, "b A 192.0.2.11"));
  await until(() => edge.digest() === restored.digest());
});

test("a piece that a relay has changed is not served, and neither is a zone of other keys", async (t) => {
  const { signer, edge, same, until } = await createPair(t);
  const before = edge.digest();
  let changed = 0;
  edge.connect(async (question) => {
    const answer = await signer.answer(question);
    if (!Array.isArray(answer)) return answer;
    answer[0][answer[0].length - 9] ^= 1;
    changed += 1;
    return answer;
  });
  await signer.edit(zoneText(2, "b A 192.0.2.11"));
  await until(() => changed > 3 && edge.turns > 0, 1000);
  assert.equal(edge.digest(), before);
  edge.connect(signer.answer);
  await same();

  const good = edge.digest();
  await signer.change(signOrder(newKey()));
  await until(() => edge.record().phase === "stale");
  assert.match(edge.record().faults[0]!.detail, /no key of the zone has signed its DNSKEY set/);
  assert.equal(edge.digest(), good);
});

test("without a signer a new zone fails and is never served unsigned, until it comes", async (t) => {
  const loops = createLoops(t);
  const signer = loops.signer(signOrder(KEY));
  const edge = loops.receiver(() => Promise.reject(new Error("no signer is connected")));
  await Promise.all([signer.configure(), edge.configure()]);
  await loops.until(() => edge.record().held, 1000);
  assert.equal(edge.record().faults[0]!.key, "DNSSEC_NOT_RECEIVED");
  assert.match(edge.record().faults[0]!.detail, /no signer is connected/);
  assert.equal(edge.header()!.negativeSoa.length, 0);
  assert.match(`${edge.loop.received.obstacleOf(APEX, true)}`, /signed zones are not received/);
  assert.match(edge.intake!.warning(), /not received: .* \(not served: example\.org\.\)$/);
  edge.connect(signer.answer);
  await loops.until(() => edge.record().phase === "loaded" && edge.digest() === signer.digest());
});

test("a zone counts as unsigned only when a signer has the revision and offers none", async (t) => {
  const loops = createLoops(t);
  const signer = loops.signer({ kind: "plain" });
  const [edge, alone] = [loops.receiver(signer.answer), loops.receiver(unreachable)];
  // Its zones are those of its own file.
  alone.revision = -1;
  await Promise.all([edge.configure(), alone.configure()]);
  await loops.until(() => edge.record().held && alone.record().held, 1000);
  const marks = () => [edge, alone].map(({ loop }) => loop.received.isUnsigned(APEX));
  assert.deepEqual(marks(), [false, false]);
  await signer.configure();
  await loops.until(() => marks()[0]);
  assert.deepEqual(marks(), [true, false]);
});

test("a single lost connection raises no trouble, even if the signer has no updates", async (t) => {
  const { signer, edge, tick } = await createPair(t);
  await tick();
  let answers = 0;
  edge.connect((question) => signer.answer(question).finally(() => (answers += 1)));
  for (let i = 0; i < 200 && answers === 0; i += 1) await tick();
  await tick();
  await tick(6000);
  assert.deepEqual([edge.intake!.trouble(), edge.turns], ["", 0]);
});

test("a server that gets the secret compiles and signs, and one that loses it receives again", async (t) => {
  const { signer, edge, same, until } = await createPair(t);
  edge.write(`${APEX}zone`, zoneText(2));
  await edge.change(signOrder(KEY));
  await until(() => edge.header()!.signing!.source.serial === 2);
  await signer.edit(zoneText(3));
  await edge.change({ kind: "receive" });
  await same();
  assert.equal(edge.record().phase, "loaded");
});

longTest(
  "a zone that changes faster than it transfers still arrives, and an edit sends few pieces",
  async (t) => {
    const loops = createLoops(t);
    const signer = loops.signer(signOrder(null));
    // A shard is larger than an answer.
    const text = (serial: number, last = serial) => {
      const line = (i: number) =>
        `n${i} TXT ${i === 0 ? last : serial} ${`${"x".repeat(250)} `.repeat(8)}`;
      return zoneText(last, ...Array.from({ length: 1500 }, (_, i) => line(i)));
    };
    let serial = 1;
    let isBusy = true;
    signer.write(`${APEX}zone`, text(serial));
    const edge = loops.receiver(async (question) => {
      if (isBusy && question.kind === "zone-pieces") {
        await signer.edit(text(++serial));
        await loops.tick(1000);
      }
      return signer.answer(question);
    });
    await signer.configure();
    await loops.tick();
    await edge.configure();
    await loops.until(() => edge.header()?.signing);
    isBusy = false;
    assert.deepEqual([edge.header()!.signing!.source.serial, serial > 10], [1, true]);
    edge.verify();
    await loops.until(() => edge.digest() === signer.digest());
    const whole = edge.received / 2;
    edge.received = 0;
    await signer.edit(text(serial, serial + 1));
    await loops.until(() => edge.digest() === signer.digest());
    assert.ok(edge.received < whole / 2, `${edge.received} of ${whole}`);
    await loops.tick(31_000);
    assert.equal(signer.loop.publisher.holds.size, 0);
  },
);

longTest(
  "thousands of zones need few requests, and a new signer resends none of them",
  async (t) => {
    const loops = createLoops(t);
    const rows = Array.from(
      { length: 2000 },
      (_, i) => `z${i}.example: { file: plain.example.zone }`,
    );
    const config = configText(2, rows.join(", "));
    const signers = [loops.signer(signOrder(null)), loops.signer(signOrder(null))] as const;
    let [questions, offers] = [0, 0];
    const counted = (signer: (typeof signers)[0]) => async (question: ZonesQuestion) => {
      const answer = await signer.answer(question);
      questions += 1;
      offers += (answer as OfferPage).offers?.length ?? 0;
      return answer;
    };
    const edge = loops.receiver(counted(signers[0]));
    for (const server of [...signers, edge]) await server.configure(config);
    await loops.until(() => edge.digest() === signers[0].digest() && edge.intake!.isCurrent());
    assert.ok(questions < 200, `${questions} questions`);
    [edge.received, offers] = [0, 0];
    edge.connect(counted(signers[1]));
    await loops.until(() => offers > rows.length && edge.isIdle());
    assert.equal(edge.received, 0);
  },
);

test("a zone with an unchanged file accepts changes while others of a revision are being signed", async (t) => {
  const loops = createLoops(t);
  const signer = loops.signer(signOrder(null));
  const edge = loops.receiver(signer.answer);
  await Promise.all([signer.configure(), edge.configure()]);
  await loops.until(() => edge.loop.received.obstacleOf(APEX, true, () => false) === "");
  edge.revision += 1;
  const obstacles = [false, true].map((same) =>
    edge.loop.received.obstacleOf(APEX, true, () => same),
  );
  assert.deepEqual(obstacles, [null, ""]);
  // Also when that takes so long that the server warns.
  await loops.until(() => edge.intake!.trouble() !== "", 10_000);
  assert.match(`${edge.loop.received.obstacleOf(APEX, true, () => false)}`, /not received/);
  assert.equal(
    edge.loop.received.obstacleOf(APEX, true, () => true),
    "",
  );
  assert.equal(edge.loop.received.lagOf(APEX, 0), null);
});

test("the fault of a late zone records its first cause and keeps it", async (t) => {
  const loops = createLoops(t);
  const edge = loops.receiver(loops.signer(signOrder(KEY)).answer);
  const detail = () => edge.record().faults[0]?.detail ?? "";
  await edge.configure();
  await loops.until(() => edge.record().held, 1000);
  assert.match(detail(), /have not arrived yet/);

  edge.connect(unreachable);
  await loops.tick();
  await loops.until(() => edge.intake!.trouble() !== "", 1000);
  await loops.tick();
  assert.match(detail(), /it cannot be reached/);

  edge.connect(() => Promise.reject(new Error("another cause")));
  await loops.until(() => edge.intake!.trouble() === "another cause");
  await loops.tick();
  assert.match(detail(), /it cannot be reached/);
});

test("pieces that the source does not have are not requested again", async (t) => {
  const { signer, edge, tick, until } = await createPair(t);
  let requests = 0;
  edge.connect(async (question) => {
    const answer = await signer.answer(question);
    if (!Array.isArray(answer)) return answer;
    requests += 1;
    await tick();
    return answer.map(() => null);
  });
  await signer.edit(zoneText(2, "b A 192.0.2.11"));
  await until(() => requests > 0);
  for (let i = 0; i < 10; i += 1) await tick(1000);
  assert.equal(requests, 1);
});
