// SPDX-License-Identifier: Apache-2.0
/** `npm run drill`: plays drawn worlds until the time is over, and reports broken promises. */

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { Command, InvalidArgumentError } from "commander";
import { createDice } from "./dice.ts";
import { buildPrograms, drillReason, type Failure, playIsolated } from "./isolate.ts";
import { ACTIONS, drawPlan, drawWeek, type Plan, smallerPlans, TROUBLES } from "./plan.ts";
import { canShiftClock, isInstalled } from "./system.ts";
import { hasDelv, hasKnot } from "./week-peers.ts";

function number(text: string): number {
  if (!/^\d+(\.\d+)?$/.test(text)) throw new InvalidArgumentError("It is not a number.");
  return Number(text);
}

const options = new Command("npm run drill --")
  .option("--seed <n>", "seed of the first world; the next ones count up", number, Date.now() % 1e9)
  .option("--minutes <m>", "no world begins after this time; 0 for one world", number, 10)
  .option("--jobs <n>", "worlds at the same time", number, 1)
  .option(
    "--program <checkout>",
    "checkout to test, after its npm ci",
    join(import.meta.dirname, "../.."),
  )
  .option("--shrink <n>", "most repetitions to cut a failure down to its steps", number, 20)
  .option("--kinds <kinds>", "kinds of worlds; seeds of others are passed over", "single,raft,etcd")
  .option("--outside <ratio>", "part of the worlds with discovery, hosts and ALIAS", number, 0.25)
  .option("--weeks <ratio>", "part of the worlds that are an ordinary week", number, 0.5)
  .option("--replay <file>", "play this plan, and no drawn ones")
  .parse()
  .opts();

const reason = drillReason();
if (reason) {
  console.error(reason);
  process.exit(2);
}
const hasEtcd = isInstalled("etcd") && isInstalled("etcdctl");
if (!hasEtcd) console.log("Without etcd and etcdctl, worlds with etcd are left out.");
const known = [...(options.weeks < 1 ? ["single"] : []), "raft", ...(hasEtcd ? ["etcd"] : [])];
const kinds = known.filter((kind) => options.kinds.split(",").includes(kind));
if (kinds.length === 0) {
  console.error(`--kinds needs one of ${known.join(", ")}`);
  process.exit(2);
}
if (!isInstalled("nsupdate")) console.log("Without nsupdate, UPDATE is left out.");
if (!canShiftClock) console.log("Without libfaketime, wrong clocks are left out.");
if (!hasKnot) console.log("Without knotd, the secondary of a week is left out.");
if (!hasDelv) console.log("Without delv, the validator of a week is left out.");
const draw = (seed: number): Plan =>
  createDice(seed ^ 0x5555_5555).chance(options.weeks)
    ? drawWeek(seed)
    : drawPlan(seed, options.outside);

const build = mkdtempSync(join(tmpdir(), "azimuth-drill-program-"));
process.once("exit", () => rmSync(build, { recursive: true }));
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(130));
const programs = buildPrograms(resolve(options.program), build);
const pairs = new Set<string>();
let [worlds, failed] = [0, 0];

/** Leaves out scenes and steps as long as the same claim fails. */
async function shrink(plan: Plan, { claim, scenes }: Failure): Promise<Plan> {
  let smallest: Plan = { ...plan, scenes: plan.scenes.slice(0, scenes) };
  for (let [left, skipped] = [options.shrink, 0]; left > 0; left--) {
    const [candidate] = smallerPlans(smallest).drop(skipped);
    if (candidate === undefined) break;
    const { failures, folder } = await playIsolated({ plan: candidate, programs });
    rmSync(folder, { recursive: true, force: true });
    if (failures.some((failure) => failure.claim === claim)) smallest = candidate;
    else skipped += 1;
  }
  return smallest;
}

async function playAndReport(label: string, plan: Plan): Promise<void> {
  const start = performance.now();
  const { failures, folder, pairs: met } = await playIsolated({ plan, programs });
  worlds += 1;
  for (const pair of met) pairs.add(pair);
  const seconds = Math.round((performance.now() - start) / 1000);
  const head = `${label}, ${plan.shape.kind}${plan.isWeek ? " week" : ""}, ${seconds} s:`;
  if (failures.length === 0) return console.log(`${head} all promises kept`);
  failed += 1;
  for (const [i, failure] of failures.entries()) {
    console.log(`${head} BROKEN ${failure.promise}, ${failure.claim}: ${failure.seen}`);
    const smallest = await shrink(plan, failure);
    const file = join(folder, `plan-${i + 1}.json`);
    writeFileSync(file, `${JSON.stringify(smallest, null, 2)}\n`);
    const steps = smallest.scenes.map((scene) => scene.map(({ row }) => row).join(", "));
    console.log(`  steps of ${label}: ${steps.join("; calm; ") || "none"}`);
    console.log(`  the logs are beside the plan: npm run drill -- --replay ${file}`);
  }
}

if (options.replay !== undefined) {
  await playAndReport(options.replay, JSON.parse(readFileSync(options.replay, "utf8")));
} else {
  const end = performance.now() + options.minutes * 60_000;
  let next = options.seed;
  const job = async () => {
    do {
      while (!kinds.includes(draw(next).shape.kind)) next++;
      const seed = next++;
      await playAndReport(`seed ${seed}`, draw(seed));
    } while (performance.now() < end);
  };
  await Promise.all(Array.from({ length: options.jobs }, job));
}
const rows = `${ACTIONS.length} actions and ${TROUBLES.length} troubles`;
console.log(`${worlds} worlds, ${failed} failed; ${pairs.size} pairs of ${rows} have met`);
process.exitCode = failed === 0 ? 0 : 1;
