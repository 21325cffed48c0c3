// SPDX-License-Identifier: Apache-2.0
/** Random changes of zones and steering, whose jobs end and fail in any order. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { listAllKnownErrors } from "../../../../src/reconciler/core/serving.ts";
import { createChangeWorld } from "../../../support/change-world.ts";
import { createFolder } from "../../../support/control.ts";
import { zoneText } from "../../../support/daemon.ts";
import { isLong } from "../../../support/long.ts";
import { createPrng, nextRandom } from "../../../support/prng.ts";

const APEXES = ["a.example.", "b.example.", "c.example.", "d.example."];
/** Its job does not end before all others have. */
const HELD = "large.example.";
const SEEDS = isLong ? 300 : 6;
const STEPS = 60;

interface WantedZone {
  serial: number;
  isBroken: boolean;
  policy: string | null;
}

interface Wanted {
  readonly zones: Map<string, WantedZone>;
  readonly policies: Set<string>;
  readonly isSigned: boolean;
  address: number;
  region: string;
}

function configText({ zones, policies, isSigned, address, region }: Wanted): string {
  const rowOf = ([apex, { policy }]: [string, WantedZone]) => [
    apex,
    {
      file: `${apex}zone`,
      ...(policy && { steer: { www: policy } }),
      ...(isSigned && apex < "c" && { dnssec: "on" }),
    },
  ];
  return JSON.stringify({
    pops: { fra: { latitude: 50, longitude: 8 } },
    maps: { world: { default: region, country: "country.mmdb" } },
    pools: { web: { endpoints: { one: { pop: "fra", v4: `192.0.2.${address}` } } } },
    policies: Object.fromEntries([...policies].map((id) => [id, { pool: "web" }])),
    zones: Object.fromEntries([...zones].map(rowOf)),
  });
}

/**
 * Applies seeded random changes of zones and steering, ends their jobs in any order, and checks
 * what is served.
 */
async function simulate(t: TestContext, seed: number): Promise<void> {
  const prng = createPrng(seed);
  const below = (count: number): number => nextRandom(prng) % count;
  const pick = <T>(from: Iterable<T>): T | undefined => [...from][below([...from].length || 1)];
  const { folder, write } = createFolder(t);
  const world = createChangeWorld(t, folder);
  const { serving } = world.loop;
  const zones = new Map<string, WantedZone>();
  const wanted = {
    zones,
    policies: new Set(["p0"]),
    isSigned: seed % 2 === 1,
    address: 1,
    region: "EU",
  };
  const history: string[] = [];
  let serial = 0;
  const writeZone = (apex: string, isBroken = false): void => {
    zones.set(apex, { policy: null, ...zones.get(apex), serial: ++serial, isBroken });
    // More names than the control thread signs by itself.
    const more = apex === APEXES[0] ? `$GENERATE 1-140 h$ TXT ${serial % 2}` : "";
    write(`${apex}zone`, isBroken ? "broken" : zoneText(serial, more));
  };
  const change = (edit: () => unknown): void => {
    edit();
    world.configure(configText(wanted));
  };
  const editZone = (apex: string, isBroken: boolean): void => {
    if (!zones.has(apex)) return void change(() => writeZone(apex));
    writeZone(apex, isBroken);
    world.touch(apex);
  };
  const endJob = (fails: boolean): void => {
    const name = pick(world.jobs.keys().filter((one) => one !== HELD));
    history.push(`${name}`);
    if (name !== undefined) world.end(name, fails);
  };
  const steer = (apex: string, policy: string | null): void => {
    if (zones.has(apex)) zones.get(apex)!.policy = policy;
    wanted.policies.clear();
    for (const id of ["p0", ...zones.values().map((one) => one.policy ?? "p0")])
      wanted.policies.add(id);
  };
  const actions: Record<string, (apex: string) => unknown> = {
    edit: (apex) => editZone(apex, false),
    spoil: (apex) => editZone(apex, below(2) === 0),
    remove: (apex) => change(() => zones.delete(apex) && steer(apex, null)),
    steer: (apex) => change(() => steer(apex, pick(["p0", "p1", "p2", null])!)),
    address: () => change(() => (wanted.address += 1)),
    map: () => change(() => (wanted.region = pick(["EU", "NA"])!)),
    end: () => endJob(false),
    next: () => endJob(false),
    fail: () => endJob(below(2) === 0),
    turn: () => turn(),
    tick: world.tick,
  };
  const fresh = async () => {
    const other = createChangeWorld(t, folder);
    other.configure(configText(wanted));
    await other.drain();
    return other;
  };
  const told = (text: string): string => `seed ${seed}: ${text}, after ${history.join(", ")}`;
  const checkServed = (): void => {
    for (const apex of APEXES.filter((one) => serving.ofZone(one).kind === "served")) {
      const [found, zone] = [world.zoneOf(apex), zones.get(apex)];
      const source = found?.header.signing?.source ?? found?.header;
      const served = found && [source.serial, `${found.policies}`, false];
      const right = zone ? [zone.serial, zone.policy ?? "", zone.isBroken] : null;
      assert.deepEqual(served, right, told(`${apex} is served as ${served}, not ${right}`));
    }
  };

  change(() => [HELD, ...APEXES].map((apex) => writeZone(apex)));
  await world.drain();
  editZone(HELD, false);
  for (let step = 0; step < STEPS; step += 1) {
    const [name, apex] = [pick(Object.keys(actions))!, pick(APEXES)!];
    history.push(`${name} ${apex[0]}`);
    await actions[name]!(apex);
    checkServed();
  }

  await world.drain(HELD);
  history.push("drain");
  checkServed();
  const pending = APEXES.filter((apex) => serving.ofZone(apex).kind === "pending");
  assert.deepEqual(
    [pending, serving.ofSteering().kind === "pending"],
    [[], false],
    told("it waits"),
  );
  // Signing is tried again half a minute after the loss of its thread.
  world.pass(30_000);
  for (const apex of APEXES.filter((one) => zones.has(one))) editZone(apex, false);
  await world.drain(HELD);
  history.push("repair");
  checkServed();
  const kinds = [...APEXES.map(serving.ofZone), serving.ofSteering()].map(({ kind }) => kind);
  assert.deepEqual([...new Set(kinds)], ["served"], told(`a held job delays others: ${kinds}`));
  const built = await fresh();
  assert.equal(world.digestOf("steering"), built.digestOf("steering"), told("other steering"));

  await world.drain();
  assert.deepEqual(
    [serving.awaited(), listAllKnownErrors(world.loop.core, () => true)],
    [null, []],
    told("it never ends"),
  );
  // No two signatures are equal.
  if (!wanted.isSigned)
    assert.equal(world.digestOf("directory"), built.digestOf("directory"), told("another table"));
}

test("the served state is accurate, a held job delays nothing else, and the table equals a fresh build", async (t) => {
  for (let seed = 1; seed <= SEEDS; seed += 1)
    await t.test(`seed ${seed}`, (one) => simulate(one, seed));
});
