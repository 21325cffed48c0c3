// SPDX-License-Identifier: Apache-2.0
/**
 * Random histories of a signed zone: edits, renewals, changed pools and key steps. After each event the
 * zone must equal one that is signed from nothing.
 */
import assert from "node:assert/strict";
import type { PoolsAndPolicies } from "../../../src/serving/sign/offers.ts";
import type { SigningSpec } from "../../../src/serving/sign/types.ts";
import {
  computeNextRenewal,
  SERIAL_STEP,
  serialOffsetAt,
} from "../../../src/serving/sign/windows.ts";
import { verifyTable } from "../../../src/serving/table/open/open.ts";
import type { Endpoint } from "../../../src/steering/resource/types.ts";
import { createPrng, nextRandom, type Prng } from "../prng.ts";
import { apexText, builtZone, endpoint, name, policy, type SteeredText } from "../table/tables.ts";
import { one } from "../zones/random-zone.ts";
import { APEX, DAY, hostLines, madeUpKey, NOW, signedTable, specWith } from "./signed-table.ts";

const LABELS = ["a", "B", "*", "z", "\\000", "\\001a", "h1"];
const DATA = [
  "300 A 192.0.2.1",
  "300 A 192.0.2.2\n 300 A 192.0.2.1",
  '60 TXT "text"',
  "99999 MX 10 Mail.Example.Org.",
  "3600 NS ns.a",
  "3600 NS ns.example.net.\n 7200 DS 1 13 2 00112233",
  "300 DNAME example.net.",
  "300 CNAME a",
  "300 HTTPS 1 a ipv4hint=auto ipv6hint=auto",
  "300 TYPE65280 \\# 1 00",
];
const KEY_SETS = [
  [madeUpKey(1)],
  [madeUpKey(1, { isForParent: true })],
  [madeUpKey(1), madeUpKey(2, { signsZone: false })],
  [madeUpKey(1, { signsZone: false }), madeUpKey(2)],
  [madeUpKey(2), madeUpKey(3, {}, 15)],
  [],
];

interface World {
  /** By owner: records, or the policy of a steered name. */
  readonly names: Map<string, string | { readonly policy: string }>;
  serial: number;
  negativeTtl: number;
  states: PoolsAndPolicies[];
  spec: SigningSpec;
  nowSecs: number;
}

function randomState(random: Prng): PoolsAndPolicies {
  const poolOf = (id: string) => {
    const endpoints: Endpoint[] = [1, 2, 3]
      .filter(() => nextRandom(random) % 3 > 0)
      .map((i) => endpoint(`e${i}`, { v4: `10.1.1.${i}`, v6: i === 1 ? "2001:db8::1" : null }));
    return { id, endpoints, probes: [] };
  };
  const policyOf = (id: string) =>
    policy(id, "world", {
      match: [{ location: "default", pools: [id] }],
      answers: one(random, [1, 2]),
      ttlSecs: one(random, [60, 60, 200_000]),
    });
  return { pools: ["other", "policy"].map(poolOf), policies: ["other", "policy"].map(policyOf) };
}

function editNames(random: Prng, { names }: World): void {
  for (let left = one(random, [1, 1, 2, 6]); left > 0; left -= 1) {
    const owner = Array.from({ length: one(random, [1, 1, 2, 3]) }, () => one(random, LABELS));
    const roll = nextRandom(random) % 8;
    if (roll < 3 && names.size > 0) names.delete(one(random, [...names.keys()]));
    else if (roll < 5) names.set(owner.join("."), { policy: one(random, ["other", "policy"]) });
    else names.set(owner.join("."), one(random, DATA));
  }
}

/** True if the source has changed. */
function happen(random: Prng, world: World, ownerCount: number): boolean {
  const roll = nextRandom(random) % 16;
  const { spec } = world;
  if (roll < 8) editNames(random, world);
  else if (roll === 8) world.negativeTtl = one(random, [60, 120, 7200]);
  else if (roll < 11) {
    const { nowSecs } = world;
    const next = Math.min(nowSecs + DAY, computeNextRenewal(spec, name(APEX), ownerCount, nowSecs));
    world.nowSecs = next + one(random, [0, 1, 3 * DAY]);
  } else if (roll < 14) {
    world.states = [world.states.at(-1)!, ...(roll === 11 ? [] : [randomState(random)])];
  } else {
    const serialOffset = serialOffsetAt(spec, name(APEX), world.nowSecs) + SERIAL_STEP;
    const change =
      roll === 14
        ? { keys: one(random, KEY_SETS) }
        : { denial: one(random, ["nsec", "nsec3"] as const) };
    const schedule = { ...spec.schedule, since: world.nowSecs, serialOffset };
    world.spec = { ...spec, ...change, step: spec.step + 1, schedule };
  }
  return roll <= 8;
}

/** `hosts` names never change. They make the zone large. */
export function checkHistory(seed: number, events: number, hosts: number): void {
  const random = createPrng(seed);
  const spec = specWith({ denial: seed % 2 === 0 ? "nsec" : "nsec3" });
  const states = [randomState(random)];
  const world: World = {
    names: new Map(),
    serial: 1,
    negativeTtl: 120,
    states,
    spec,
    nowSecs: NOW,
  };
  // The table of a history reuses no memory.
  const size = (1 << 20) + hosts * 8192;
  const table = signedTable(undefined, size + hosts * 256 * events + (events << 14));
  const sourceOf = (known?: Uint8Array) => {
    const steered: SteeredText[] = [];
    let text =
      apexText(world.serial).replace(" 120\n", ` ${world.negativeTtl}\n`) + hostLines(hosts);
    for (const [owner, what] of world.names) {
      if (typeof what === "string") text += `${owner} ${what}\n`;
      else steered.push([`${owner.toLowerCase()}.${APEX}`, "AAAA A", what.policy]);
    }
    const own = new Set(steered.map(([owner]) => owner.slice(0, -APEX.length - 1)));
    const lines = text.split("\n").filter((line) => !own.has(line.split(" ")[0]!));
    return builtZone(APEX, lines.join("\n"), steered, known);
  };
  for (let event = 0; event < events; event += 1) {
    const header = table.inForce()?.header;
    const together = Array.from({ length: one(random, [1, 1, 1, 3]) }, () =>
      happen(random, world, header?.ownerCount ?? 0),
    );
    const isEdited = header === undefined || together.includes(true);
    if (isEdited && nextRandom(random) % 4 > 0) world.serial += 1;
    const source = isEdited ? sourceOf(header?.signing?.source.shardDigests) : null;
    const where = `seed ${seed}, event ${event}`;
    const { faults, value } = table.sign({ ...world, source });
    assert.notEqual(value, null, `${where}: ${JSON.stringify(faults)}`);
    assert.equal(value!.signing!.made, table.signed, where);
    const fresh = signedTable(undefined, size);
    fresh.sign({ ...world, source: sourceOf() });
    if (table.digest() === fresh.digest()) continue;
    assert.deepEqual(table.facts(), fresh.facts(), where);
    assert.deepEqual(table.lines(), fresh.lines(), where);
    assert.fail(`${where}: the blocks of variants differ`);
  }
  assert.deepEqual(verifyTable(table.image.views, table.image.directory!.ref), []);
}
