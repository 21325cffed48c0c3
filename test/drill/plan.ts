// SPDX-License-Identifier: Apache-2.0
/**
 * What a seed draws: the shape of a world and its steps. A plan does not depend on what happens,
 * and each step has a seed of its own, so a step can be left out without changing the others.
 *
 * A world has only a few of the rows (swarm testing). With all of them, the frequent faults would
 * always come first, and rare pairs would never meet.
 */

import { catalogActions } from "./actions/catalog.ts";
import { configActions, TTLS } from "./actions/config.ts";
import { databaseActions } from "./actions/databases.ts";
import { forwardActions } from "./actions/forward.ts";
import { madeZoneActions } from "./actions/made-zones.ts";
import { outsideActions } from "./actions/outside.ts";
import { overloadActions } from "./actions/overload.ts";
import { powerDnsActions } from "./actions/powerdns.ts";
import { previewActions } from "./actions/previews.ts";
import { privateZoneActions } from "./actions/private-zone.ts";
import { recordActions } from "./actions/records.ts";
import { secondaryActions } from "./actions/secondaries.ts";
import { steeringActions } from "./actions/steering.ts";
import { streamActions } from "./actions/streams.ts";
import { tokenActions } from "./actions/tokens.ts";
import { DEMANDS, trafficActions } from "./actions/traffic.ts";
import { zoneActions } from "./actions/zones.ts";
import { createDice, type Dice } from "./dice.ts";
import { identityActions } from "./identities.ts";
import type { Row } from "./row.ts";
import { keyActions } from "./signatures.ts";
import { acknowledgedTroubles } from "./troubles/acknowledged.ts";
import { addressTroubles } from "./troubles/addresses.ts";
import { machineTroubles } from "./troubles/machine.ts";
import { otherTroubles } from "./troubles/others.ts";
import { outsideTroubles } from "./troubles/outside.ts";
import { processTroubles } from "./troubles/process.ts";
import { restartTroubles } from "./troubles/restarts.ts";
import { storeTroubles } from "./troubles/store.ts";
import { threadTroubles } from "./troubles/threads.ts";
import { WEEK_STEPS } from "./week-steps.ts";

export const ACTIONS: readonly Row[] = [
  ...configActions,
  ...recordActions,
  ...zoneActions,
  ...madeZoneActions,
  ...powerDnsActions,
  ...trafficActions,
  ...catalogActions,
  ...steeringActions,
  ...streamActions,
  ...forwardActions,
  ...overloadActions,
  ...keyActions,
  ...outsideActions,
  ...secondaryActions,
  ...privateZoneActions,
  ...databaseActions,
  ...identityActions,
  ...tokenActions,
  ...previewActions,
];
export const TROUBLES: readonly Row[] = [
  ...processTroubles,
  ...machineTroubles,
  ...otherTroubles,
  ...storeTroubles,
  ...threadTroubles,
  ...outsideTroubles,
  ...addressTroubles,
  ...restartTroubles,
  ...acknowledgedTroubles,
];

export interface Shape {
  /** A cluster has three members, a relay and a follower. */
  readonly kind: "single" | "raft" | "etcd";
  readonly log: "file" | "pipe";
  readonly listensEverywhere: boolean;
  readonly hasAnycast: boolean;
  readonly hasStrategies: boolean;
  readonly hasManyZones: boolean;
  /** Writers work on all servers during all steps. */
  readonly hasWriters?: boolean;
  /** With Raft: the cluster issues its certificates, and servers join by token. */
  readonly hasTokens?: boolean;
  /** Four zones have `dnssec`. */
  readonly isSigned?: boolean;
  /** The kind of the source of outside.example, which also has a `host` and ALIAS records. */
  readonly outside?: "url" | "consul";
  /** The zone with updates has the same file as another one. */
  readonly sharesFile: boolean;
  /** Of www.example.org at first. */
  readonly ttl: number;
  /** Refresh, retry and expire of the bystander's secondary zone. */
  readonly soaTimers: readonly [number, number, number];
  readonly load: {
    readonly preset: "nearest" | "fastest";
    readonly hasTwoPools: boolean;
    readonly demand: number;
  } | null;
}

export interface Step {
  /** Name of an action or a trouble. */
  readonly row: string;
  readonly seed: number;
}

export interface Plan {
  readonly shape: Shape;
  /** Its steps are those of an ordinary week. */
  readonly isWeek?: boolean;
  /** After each scene its troubles end, and all promises are tested. */
  readonly scenes: readonly (readonly Step[])[];
}

const SCENES = 4;

/** `outsideRatio`: the chance that the world has outside.example. */
export function drawPlan(seed: number, outsideRatio: number): Plan {
  const dice = createDice(seed);
  const shape = withTokens(drawShape(dice, outsideRatio), seed);
  // A world that has outside.example gives half of its rows to it.
  const enable = (rows: readonly Row[], favoured: readonly Row[], count: number) => {
    const fitting = rows.filter(({ fits }) => fits?.(shape) ?? true);
    const { first = [], rest = [] } = Object.groupBy(fitting, (row) =>
      favoured.includes(row) ? "first" : "rest",
    );
    const chosen = dice.some(first, Math.floor(count / 2));
    return [...chosen, ...dice.some(rest, count - chosen.length)];
  };
  const [actions, troubles] = [
    enable(ACTIONS, outsideActions, 4 + dice.below(4)),
    enable(TROUBLES, outsideTroubles, 3 + dice.below(3)),
  ];
  const steps = (rows: readonly Row[], length: number) =>
    Array.from({ length }, () => ({ row: dice.pick(rows).name, seed: dice.seed() }));
  const scenes = Array.from({ length: SCENES }, () => {
    const all = [...steps(actions, 3 + dice.below(3)), ...steps(troubles, 2 + dice.below(2))];
    return dice.some(all, all.length);
  });
  return { shape, scenes };
}

/** A week has each step once, and this many a second time. */
const WEEK_REPEATS = 5;

export function drawWeek(seed: number): Plan {
  const dice = createDice(seed);
  const kind = dice.pick(["raft", "raft", "etcd"] as const);
  const shape = {
    ...drawShape(dice, 0),
    kind,
    hasAnycast: false,
    hasStrategies: false,
    hasManyZones: false,
    isSigned: true,
  };
  const names = Object.keys(WEEK_STEPS);
  const rows = [...names, ...dice.some(names, WEEK_REPEATS)];
  const steps = dice.some(rows, rows.length).map((row) => ({ row, seed: dice.seed() }));
  return { shape: withTokens(shape, seed), isWeek: true, scenes: [steps] };
}

const withTokens = (shape: Shape, seed: number): Shape => {
  return { ...shape, hasTokens: shape.kind === "raft" && seed % 2 === 0 };
};

function drawShape(dice: Dice, outsideRatio: number): Shape {
  const load = {
    preset: dice.pick(["nearest", "fastest"] as const),
    hasTwoPools: dice.chance(0.5),
    demand: dice.pick(DEMANDS),
  };
  return {
    kind: dice.pick(["single", "single", "single", "raft", "raft", "etcd"] as const),
    log: dice.pick(["file", "pipe"] as const),
    listensEverywhere: dice.chance(0.3),
    hasAnycast: dice.chance(0.3),
    hasStrategies: dice.chance(0.3),
    hasManyZones: dice.chance(0.25),
    sharesFile: dice.chance(0.2),
    ttl: dice.pick(TTLS),
    soaTimers: dice.chance(0.1) ? [60, 30, 5] : [2, 2, 8],
    load: dice.chance(0.3) ? load : null,
    hasWriters: dice.chance(0.6),
    isSigned: dice.chance(0.6),
    outside: dice.chance(outsideRatio) ? dice.pick(["url", "consul"] as const) : undefined,
  };
}

/** Plans with one scene or one step less: first those that save the most. */
export function* smallerPlans({ scenes, ...rest }: Plan): Generator<Plan> {
  for (let i = 0; i < scenes.length; i++) yield { ...rest, scenes: scenes.toSpliced(i, 1) };
  for (const [i, steps] of scenes.entries()) {
    for (let k = 0; k < steps.length; k++) {
      yield { ...rest, scenes: scenes.with(i, steps.toSpliced(k, 1)) };
    }
  }
}
