// SPDX-License-Identifier: Apache-2.0
/**
 * `node bench/large-cdn/run.ts`: what the control plane costs with hundreds of POPs and thousands of policies.
 *
 *   --forms equal,varied  --sizes tenth,full,tenfold  --rounds 3  --changes 5
 *   --sides azimuth,before,gdnsd
 *   --loads  machines report their load      --only PATTERN  of the requests, `failover` and `dry run`
 *   --follower  a voter takes the requests, and its follower the queries. Processor time and memory are the voter's
 *   --profile FOLDER  for V8's profiles      --print  saves no results
 *
 * A figure that fails in any round is a dash. The log has the reason.
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { printRatios } from "../peers/figures.ts";
import {
  environment,
  inFolder,
  interleave,
  logLine,
  median,
  round,
  storeResults,
  type Table,
  tableText,
} from "../support/kit.ts";
import { compilePrograms } from "../support/server.ts";
import { type Figures, measureRound, type Options } from "./measure.ts";
import { SIZES } from "./site.ts";

const { values } = parseArgs({
  options: {
    forms: { type: "string", default: "equal,varied" },
    sizes: { type: "string", default: "tenth,full" },
    sides: { type: "string", default: "azimuth,before,gdnsd" },
    rounds: { type: "string", default: "3" },
    changes: { type: "string", default: "5" },
    only: { type: "string", default: "" },
    loads: { type: "boolean", default: false },
    follower: { type: "boolean", default: false },
    profile: { type: "string" },
    print: { type: "boolean", default: false },
  },
});

async function compareSides(
  programs: ReadonlyMap<string, string | null>,
  title: string,
  options: Options,
) {
  const sides: Record<string, () => Promise<Figures>> = {};
  for (const [side, program] of programs) {
    // gdnsd does not sign, and has no followers.
    if (program === null && (options.form === "varied" || options.hasFollower)) continue;
    sides[side] = () => {
      logLine(`${title}: ${side}`);
      return measureRound(program, options);
    };
  }

  const results = await interleave(sides, Number(values.rounds));
  printRatios(results);

  // The table is for the manual, which shows one version.
  const { before: _, ...shown } = results;
  const columns = Object.values(shown);
  const rows = [...new Set(columns.flat().flatMap(Object.keys))].map((label) => [
    label,
    ...columns.map((rounds) =>
      rounds.every((figures) => label in figures)
        ? round(median(rounds.map((figures) => figures[label]!)), 1)
        : "–",
    ),
  ]);
  const table: Table = { title, head: ["", ...Object.keys(shown)], rows };
  process.stdout.write(`${tableText(table)}\n`);
  return { table, rounds: results };
}

await inFolder(async (folder) => {
  const facts = environment();
  const all = Object.entries({ ...compilePrograms(folder), gdnsd: null });
  const programs = new Map(all.filter(([side]) => values.sides.split(",").includes(side)));

  const cases: Awaited<ReturnType<typeof compareSides>>[] = [];
  for (const form of values.forms.split(",") as Options["form"][]) {
    for (const size of values.sizes.split(",") as (keyof typeof SIZES)[]) {
      const title = `${SIZES[size].policies} ${form} policies${values.follower ? ", with a follower" : ""}`;
      const measured = await compareSides(programs, title, {
        form,
        ...SIZES[size],
        hasLoads: values.loads,
        hasFollower: values.follower,
        changes: Number(values.changes),
        only: new RegExp(values.only),
        nodeFlags: values.profile
          ? ["--cpu-prof", `--cpu-prof-dir=${resolve(values.profile)}`]
          : [],
      });
      cases.push(measured);
    }
  }
  const results = {
    tables: cases.map(({ table }) => table),
    rounds: cases.map(({ rounds }) => rounds),
  };
  const command = ["node bench/large-cdn/run.ts", ...process.argv.slice(2)].join(" ");
  if (!values.print) storeResults("large-cdn", command, results, facts);
});
