// SPDX-License-Identifier: Apache-2.0
/** Plays one plan. `isolate.ts` starts this in new namespaces, and reads its result. */

import { appendFileSync, cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { apply } from "./change.ts";
import { createDice } from "./dice.ts";
import type { Job, Result } from "./isolate.ts";
import { latest } from "./model.ts";
import { Broken, eventually, type Objection } from "./patience.ts";
import { ACTIONS, type Step, TROUBLES } from "./plan.ts";
import { afterTroubles, duringTroubles } from "./promises.ts";
import { reportsAreTrue } from "./promises-reports.ts";
import type { Row } from "./row.ts";
import { type Server, spawnVerb, start } from "./server.ts";
import { trustKeys } from "./signatures.ts";
import { watch } from "./watch.ts";
import { playWeek } from "./week.ts";
import { WEEK_STEPS } from "./week-steps.ts";
import { createWorld, type World } from "./world.ts";
import { startWriters } from "./writers.ts";

const TROUBLE_MS = 1500;

const folder = process.argv[2]!;
const { plan, programs }: Job = JSON.parse(readFileSync(join(folder, "job.json"), "utf8"));
const result: Result = { pairs: [], failures: [] };
let scenes = plan.isWeek ? plan.scenes.length : 0;

function note(line: string): void {
  appendFileSync(
    join(folder, "steps.log"),
    `${new Date().toISOString()} ${line.replace(/\s+/g, " ")}\n`,
  );
}

function report({ promise, claim, message: seen }: Broken): void {
  if (result.failures.some((failure) => failure.claim === claim)) return;
  result.failures.push({ promise, claim, seen, scenes });
  note(`== ${promise}, ${claim}: ${seen}`);
}

async function setUp(world: World): Promise<void> {
  const { servers, shape, model } = world;
  await Promise.all(servers.map((server) => start(world, server)));
  if (shape.hasAnycast) spawnVerb(world, servers[0]!, "announce");
  if (shape.kind !== "single") {
    // Followers that have not connected yet are unknown to the command.
    world.broken.add("start");
    await eventually("D1", "a new cluster takes its first revision", async () => {
      const { code, text } = await apply(world, servers[0]!, latest(model));
      return code === 0 ? null : text;
    });
  }
  await calm(world);
  await trustKeys(world);
  await backUp(world);
}

/** Null if it is copied. A file may be renamed meanwhile. */
function copyState({ state, folder: own }: Server, name: string): Objection {
  const filter = (path: string) => !/(\.(sock|pid|tmp)|ballast)$/.test(path);
  try {
    cpSync(state, join(own, name), { recursive: true, filter });
    return null;
  } catch (error) {
    return String(error);
  }
}

/** The backups that troubles restore. */
async function backUp({ servers, etcd }: World): Promise<void> {
  for (const server of servers) {
    await eventually("D1", "a state folder can be copied", () => copyState(server, "backup"));
  }
  await etcd?.backUp();
}

/** Without troubles every change has to succeed. A busy machine may need several tries. */
async function act(world: World, row: Row, seed: number): Promise<boolean> {
  let isPossible = false;
  await eventually("D2", "without troubles a change succeeds", async () => {
    world.failures.length = 0;
    isPossible = await row.run(world, createDice(seed));
    const isExcused = world.failures.length === 0 || world.broken.size > 0;
    return isExcused ? null : `${row.name} has failed: ${world.failures.join(", ")}`;
  });
  return isPossible;
}

async function playScene(world: World, steps: readonly Step[]): Promise<void> {
  const met = { actions: new Set<string>(), troubles: new Set<string>() };
  const writers = world.shape.hasWriters ? startWriters(world, report) : null;
  if (writers !== null) {
    met.actions.add("steady writers");
    // The first ending runs last, so they also write while the troubles end.
    world.endings.push(writers.stop);
  }
  let until = 0;
  for (const { row: name, seed } of steps) {
    const row = [...ACTIONS, ...TROUBLES].find((one) => one.name === name)!;
    note(`== ${name}`);
    const isTrouble = TROUBLES.includes(row);
    if (isTrouble) await writers?.hurry();
    if (!(await (isTrouble ? row.run(world, createDice(seed)) : act(world, row, seed)))) continue;
    met[isTrouble ? "troubles" : "actions"].add(name);
    if (isTrouble) until = Math.max(until, performance.now() + (row.lastsMs ?? TROUBLE_MS));
    await reportsAreTrue(world);
  }
  for (const action of met.actions) {
    for (const trouble of met.troubles) result.pairs.push(`${action} × ${trouble}`);
  }
  await pause(Math.max(0, until - performance.now()));
  note("== the promises during the troubles");
  await duringTroubles(world);
  await calm(world);
}

async function calm(world: World): Promise<void> {
  note("== calm");
  for (const end of world.endings.splice(0).reverse()) await end();
  await afterTroubles(world);
  world.broken.clear();
  world.model.disturbed.clear();
  world.model.doubtful.clear();
  world.endpoints.hasMoved = false;
}

async function play(world: World): Promise<void> {
  await setUp(world);
  for (const steps of plan.scenes) {
    scenes += 1;
    await playScene(world, steps);
  }
}

const world = await createWorld({
  shape: plan.shape,
  folder,
  programs,
  note,
});
try {
  if (plan.isWeek) await playWeek(world, WEEK_STEPS, plan.scenes.flat(), report);
  else await Promise.race([play(world), watch(world, report)]);
} catch (error) {
  if (!(error instanceof Broken)) throw error;
  report(error);
} finally {
  // These file systems end with the namespace.
  for (const server of world.servers) {
    if (server.logReader === null) cpSync(server.log, join(server.folder, "log"));
    if (result.failures.length > 0) copyState(server, "last-state");
  }
}
writeFileSync(join(folder, "result.json"), JSON.stringify(result));
// The end of this process ends all others of the namespace.
process.exit();
