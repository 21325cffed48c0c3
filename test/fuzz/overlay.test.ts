// SPDX-License-Identifier: Apache-2.0
/** Changes by API are derived from the last state. The result must equal that of a server which has just started. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createOverlay } from "../../src/reconciler/resources/overlay.ts";
import { extractSteeredState } from "../../src/reconciler/resources/prepare.ts";
import type { ResourceChange } from "../../src/reconciler/resources/types.ts";
import { listWantedCopies } from "../../src/state/merge/steering/merge.ts";
import { applySteeringRows, type Put } from "../../src/state/store/steering-rows.ts";
import { plainState } from "../../src/steering/resource/changes.ts";
import { viewOfFiles } from "../../src/steering/resource/overlay/view.ts";
import type { DesiredState } from "../../src/steering/resource/types.ts";
import { rounds } from "../support/long.ts";
import { createPrng, nextRandom } from "../support/prng.ts";
import { openTestStore, type Store } from "../unit/state/merge/store.ts";
import { changeOf, createWorld } from "../unit/steering/resource/overlay/support.ts";

const SEED = Number(process.env["SEED"] ?? 86);
const ZONES = ["example.org", "a.test", "b.test"];

type World = ReturnType<typeof createWorld>;
type Tally = Record<"accepted" | "refused", number>;

/** Returns seeded generators of random changes to the steering resources. */
function createDraws(seed: number) {
  const random = createPrng(seed);
  const below = (n: number): number => nextRandom(random) % n;
  const pick = <T>(...list: readonly T[]): T => list[below(list.length)]!;
  const policy = () => pick("web", "web", "p0", "p1", "p2", "q0");
  const pool = () => pick("edge", "edge", "spare", "new");
  const often = <T>(value: T): T | null => (below(5) === 0 ? null : value);

  const endpoint = () =>
    pick<object>(
      { pop: pick("fra", "ams"), v4: `192.0.2.${below(6)}` },
      { pop: "fra", v4: `192.0.2.${10 + below(50)}` },
      { pop: "fra", v6: `2001:db8::${below(9)}` },
      { pop: "fra", host: `n${below(3)}.a.test.` },
    );
  const rules = () =>
    pick<object>(
      { pool: pool() },
      { pool: pool(), ttlSecs: 10 + below(3), machines: pick(undefined, 2) },
      { pools: [`policy:${policy()}`, pool()] },
      { pool: pool(), negativeTtlSecs: 5 },
      { pool: pool(), ...pick<object>({ skip: 1 }, { client: "site" }) },
      { shares: { edge: 2, [pool()]: 1 } },
      { pool: pool(), ttlSecs: "long" },
    );
  const name = (id: string) => {
    const apex = pick(...ZONES);
    const value = pick<unknown>(policy(), { policy: policy(), types: [pick("A", "AAAA", "TXT")] });
    return changeOf(`names ${apex}. ${id}.${apex}.`, { value: often(value) });
  };

  const drawChanges = (): ResourceChange[] =>
    pick<() => ResourceChange[]>(
      () => [name(pick("www", "n0", "n1", "n2"))],
      () => [name(`n${below(900)}`)],
      () => {
        const value = { policy: policy(), ...pick({}, { types: ["AAAA"] }) };
        const ids = Array.from({ length: 300 }, (_, i) => `n${3 * i + below(3)}.a.test.`);
        return ids.map((id) => changeOf(`names a.test. ${id}`, { value }));
      },
      // More than one page of a sorted map.
      () => {
        const value = below(3) === 0 ? null : { pool: pool() };
        const ids = Array.from({ length: below(3) === 0 ? 600 : 1 }, (_, i) => `q${i}`);
        return ids.map((id) => changeOf(`policies  ${id}`, { value }));
      },
      () => [changeOf(`policies  ${policy()}`, { value: often(rules()) })],
      () => [changeOf(`policies  ${policy()}`, { value: { pool: "edge" } })],
      () => [changeOf(`endpoints ${pool()} ${pick("a", "c", "d")}`, { value: often(endpoint()) })],
      () => [changeOf(`pools  ${pool()}`, { value: often({ endpoints: { e: endpoint() } }) })],
      () => [changeOf("pops  ams", { value: often({ latitude: 52, longitude: below(5) }) })],
      () => [changeOf("pops  fra", { set: { records: often({ TXT: [`"${below(2)}"`] }) } })],
      () => [changeOf(pick("policies  web", "pools  edge", "pools  spare"), { reset: true })],
    )();

  const drawFiles = () => ({
    ...pick({}, {}, { pools: { spare: null } }),
    ...pick({}, { policies: { p0: { pool: "edge", ttlSecs: 7 + below(2) } } }),
    zones: {
      "a.test": { file: "a", ...pick({}, { steer: { n0: "web", n5: "web" } }) },
      ...(below(4) > 0 && { "b.test": { file: "b" } }),
    },
  });
  return { below, drawChanges, drawFiles };
}

/** The same files and rows, as objects that no cache has seen. */
function restart(world: World, files: object, store?: Store): World {
  const { overrides } = world;
  const rows = [
    ...overrides.rows,
    ...[...overrides.copies].map(([key, copy]) => [`copy ${key}`, copy]),
  ];
  const puts = rows.map(([key, row]) => {
    return { scope: "steering", key: key as string, value: Buffer.from(JSON.stringify(row)) };
  });
  const fresh = createWorld(files, world.revision, store);
  const { revision, restores } = world.files.state;
  fresh.files = viewOfFiles({ ...fresh.files.state, revision, restores });
  fresh.overrides = { ...applySteeringRows(fresh.overrides, puts), known: overrides.known };
  return fresh;
}

/** As JSON, with maps in the order of their keys. */
const toPlain = (value: unknown): unknown =>
  JSON.parse(
    JSON.stringify(value, (_, part) => (part?.entries && part.has ? [...part].sort() : part)),
  );

function describeState(state: DesiredState): unknown {
  const { zones, policies, pools, pops, maps } = plainState(state);
  return toPlain({ zones, policies, pools, pops, maps });
}

function describeMerge(world: World): unknown {
  const merged = world.merged();
  const { view, rows, held, suspended, updates, errors, warnings } = merged;
  const state = describeState(extractSteeredState(merged));
  const copies = listWantedCopies(merged);
  const { sections, names } = view;
  return toPlain({
    sections,
    names,
    rows,
    held,
    suspended,
    updates,
    errors,
    warnings,
    state,
    copies,
  });
}

function describeReply(prepared: ReturnType<World["prepare"]>): unknown {
  if ("refusal" in prepared) return prepared;
  const writes = (prepared.writes as Put[]).map(
    ({ key, value }) => `${key} ${value && Buffer.from(value)}`,
  );
  return toPlain([writes.sort(), prepared.warnings, prepared.resources, prepared.steered]);
}

/** A server that gets the files and rows of `world`, and has seen only some of their earlier versions. */
function createFollower({ reader }: Store) {
  const overlay = createOverlay(createWorld().context, () => reader);
  return ({ files, overrides }: World) => describeState(overlay.extend(files.state, overrides));
}

function runSteps(
  store: Store,
  seed: number,
  firstRevision: number | undefined,
  tally: Tally,
): void {
  const { below, drawChanges, drawFiles } = createDraws(seed);
  const history = [drawFiles()];
  const world = createWorld(history[0], firstRevision, store);
  const [serve, follow] = [createFollower(store), createFollower(store)];

  for (let step = 0; step < 60; step += 1) {
    const where = `seed ${seed}, step ${step}`;
    if (below(7) === 0) {
      const restored = firstRevision && below(2) === 0 ? below(history.length) : null;
      history.push(restored === null ? drawFiles() : history[restored]!);
      world.edit(history.at(-1)!, 0, restored !== null);
    } else {
      const [changes, options] = [drawChanges(), { force: below(2) === 0 }];
      const prepared = world.prepare(changes, options);
      const expected = restart(world, history.at(-1)!, store).prepare(changes, options);
      assert.deepEqual(describeReply(prepared), describeReply(expected), where);
      tally["refusal" in prepared ? "refused" : "accepted"] += 1;
      // Some are dry runs, whose states stay in the caches too.
      if (!("refusal" in prepared) && below(5) > 0) world.write(prepared.writes as Put[]);
    }

    const fresh = restart(world, history.at(-1)!, store);
    assert.deepEqual(describeMerge(world), describeMerge(fresh), where);

    const whole = createFollower(store)(fresh);
    assert.deepEqual(serve(world), whole, where);
    if (below(4) === 0) assert.deepEqual(follow(world), whole, where);
  }
}

for (const [kind, firstRevision] of [
  ["a single server", undefined],
  ["a cluster with rollbacks", 1],
] as const) {
  test(`in ${kind}, random changes, refusals and file edits give the same result as a fresh start`, (t) => {
    const tally = { accepted: 0, refused: 0 };
    for (let round = 0; round < rounds(2, 100); round += 1)
      runSteps(openTestStore(t), SEED + round, firstRevision, tally);
    assert.ok(tally.accepted > 10 && tally.refused > 10, JSON.stringify(tally));
  });
}

test("a pool removed from the files is dropped with the last policy that uses it", () => {
  const files = { pools: { spare: null } };
  const world = createWorld();
  world.change(changeOf("policies  p0", { value: { pool: "spare" } }));
  assert.deepEqual([...world.edit(files).held.keys()], ["pools  spare"]);

  world.change(changeOf("policies  p0", { value: null }));
  assert.equal(world.value("pools  spare"), null);
  assert.deepEqual(describeMerge(world), describeMerge(restart(world, files)));
});
