// SPDX-License-Identifier: Apache-2.0
/**
 * The name server of load-loop.ts in simulated time: the real control core, and the real files that it
 * keeps over a restart. Probes, reports and the choice among the groups of a plan are calculated.
 */

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mixHash } from "../../../src/base/common/hash.ts";
import { createSavedHealth, type SavedHealth } from "../../../src/features/probes/saved-health.ts";
import { createCore } from "../../../src/reconciler/core/core.ts";
import type { ControlEvent } from "../../../src/reconciler/core/event.ts";
import type { ControlCore } from "../../../src/reconciler/core/state.ts";
import { createLog } from "../../../src/runtime/telemetry/log.ts";
import { planAt } from "../../../src/steering/rules/plan-vectors.ts";
import { desiredState, drive } from "../control.ts";
import {
  addressOf,
  type LoopCase,
  type LoopServer,
  loopFiles,
  type Machines,
  popsOf,
  type Resolver,
  reportSecsOf,
} from "./load-loop.ts";

const THIS_VERSION = { createCore, createSavedHealth, desiredState, drive };

/** What is under test; it may come from another version. */
export type LoopProgram = typeof THIS_VERSION;

interface Running {
  readonly core: ControlCore;
  readonly kept: SavedHealth;
  readonly startedSecs: number;
  /** By policy and region. */
  readonly answers: Map<string, Float64Array>;
}

const COUNT_SECS = 5;

/** Runs the real control core in simulated time, with state files that survive its restarts. */
export async function openLoopCore(
  one: LoopCase,
  folder: string,
  machines: Machines,
  program: LoopProgram = THIS_VERSION,
): Promise<LoopServer> {
  const files = loopFiles(one, 80);
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content);
  const stateFolder = join(folder, "state");
  mkdirSync(stateFolder);
  const state = program.desiredState(folder, files["azimuth.yaml"]);
  const log = createLog({ thread: "loop", level: "silent" });
  let secs = 0;
  const now = (): number => secs * 1000;
  let running: Running | null = null;
  /** Whose plans are in the table: those of the server before, until a new one has its own. */
  let table: ControlCore | null = null;
  const start = async (): Promise<void> => {
    const core = program.createCore();
    const loop = { core, feed: (event: ControlEvent) => void program.drive(core, event) };
    const kept = program.createSavedHealth({ loop, stateFolder, log, now, unixNow: now });
    const remembered = { earlier: kept.earlier, recalled: kept.recall() };
    loop.feed({
      kind: "configured",
      now: now(),
      state,
      tableInForce: table !== null,
      ...remembered,
    });
    running = { core, kept, startedSecs: secs, answers: new Map() };
  };
  await start();
  return {
    start,
    async stop() {
      await running?.kept.close();
      running = null;
    },
    async reach(next) {
      secs = next;
      if (running === null) return;
      const { core } = running;
      for (const event of eventsOf(one, running, machines, secs)) program.drive(core, event);
      if (core.policies.size > 0) table = core;
    },
    ask: async (resolver) => answer(one, table!, running!.answers, resolver),
  };
}

/** What the server gets to know in one second. */
function* eventsOf(
  one: LoopCase,
  { core, startedSecs, answers }: Running,
  { loads, lost }: Machines,
  secs: number,
): Generator<ControlEvent> {
  const now = secs * 1000;
  const upSecs = secs - startedSecs;
  const popOf = (address: string): number =>
    popsOf(one).findIndex((_, i) => addressOf(i) === address);
  if (upSecs > 0 || one.probesLate !== true) {
    const outcomes = core.targets.targets.map(({ key, address }) => {
      return { key, at: now, passed: popOf(address) !== lost, rttMs: 1, reason: "" };
    });
    yield { kind: "probe-reported", now, outcomes };
  }
  if (upSecs % reportSecsOf(one) === 0) {
    const readings = [...core.loadTable.plan.targets.values()].map(({ key, address }) => {
      const pop = popOf(address);
      const figures = { load: loads[pop]!, capacity: null, draining: false, ageMs: null };
      return { key, at: now, figures: pop === lost ? null : figures, reason: "" };
    });
    yield { kind: "load-reported", now, readings };
  }
  if (upSecs % COUNT_SECS === 0) {
    const totals = [...core.policies].map(
      ([id, { rows }]) =>
        [id, answers.get(id)?.slice() ?? new Float64Array(rows.lineOf.length)] as const,
    );
    yield { kind: "answers-counted", now, answers: new Map(totals) };
  }
  yield { kind: "tick", now };
}

/** As the kernels do: weighted rendezvous among the branches, and then the groups of the plan. */
function answer(
  one: LoopCase,
  core: ControlCore,
  answers: Running["answers"],
  resolver: Resolver,
): { pop: number; ttlSecs: number } {
  const { policies, planned } = core;
  const { policy, country, key } = resolver;
  const { structure, rows } = policies.get(policy)!;
  const region = structure.regions.findIndex(({ name }) => name.endsWith(`/${country}`));
  const { entries, ttlSecs, branches } = planAt(rows, region);
  const costOf = (salt: number, weight: number): number =>
    -Math.log((mixHash(key ^ Math.imul(salt, 0x9e3779b1)) + 0.5) / 2 ** 32) / weight;
  if (branches !== undefined) {
    const costs = branches.map(({ families, weight }, i) => costOf(-1 - i, families && weight));
    const { id } = branches[costs.indexOf(Math.min(...costs))]!;
    return answer(one, core, answers, { ...resolver, policy: id });
  }
  const counts = answers.get(policy) ?? new Float64Array(rows.lineOf.length);
  answers.set(policy, counts);
  counts[region]! += 1;
  let best = { pop: 0, cost: Number.POSITIVE_INFINITY };
  for (const { group, part } of entries) {
    const pop = popsOf(one).findIndex(({ id }) => id === planned.groups[group]!.pop?.id);
    const cost = costOf(pop + 1, part * Math.max(1, planned.strengths[group]!.weight));
    if (cost < best.cost) best = { pop, cost };
  }
  return { pop: best.pop, ttlSecs };
}
