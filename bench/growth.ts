// SPDX-License-Identifier: Apache-2.0
/**
 * What a server takes as its configuration grows: many small zones, many policies, many operator
 * networks. For each size the processor time of a start, of one edited record, of one changed line of
 * the configuration, and the resident memory.
 *
 *     node bench/growth.ts zones:0 zones:10000 policies:1000 networks:100000 [--program <launcher>]
 *
 * Processor time and not wall time: it depends little on what else the machine does. A step is over
 * when every thread of the server has slept for a while. Memory is looked at when the server has given
 * back what its start took.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { spentMs, untilIdle } from "./idle.ts";
import { inFolder, logLine, round, storeResults, tableText } from "./kit.ts";
import {
  COUNTRIES,
  networksMap,
  policiesText,
  replaceFile,
  writeZones,
  zoneText,
} from "./large-configs.ts";
import { compileProgram, openAsker, type Server, startAzimuth } from "./server.ts";

/** What is measured: files in a folder, and the part of the configuration that names them. */
interface Subject {
  readonly resources: (edited: boolean) => string;
  readonly probe: string;
  /** Writes a zone file anew; null without zones. */
  readonly editZone: (() => void) | null;
}

function manyZones(folder: string, count: number): Subject {
  const [first = "", ...others] = writeZones(folder, Math.max(1, count));
  return {
    resources: (edited) =>
      `zones:\n${edited ? first.replace(" }", ", strict: true }") : first}${others.join("")}`,
    probe: `www.z${others.length}.example`,
    editZone: () => replaceFile(join(folder, "zones/z0.example.zone"), zoneText(2)),
  };
}

function steered(folder: string, resources: (version: number) => string): Subject {
  writeFileSync(join(folder, "s.zone"), zoneText(1));
  return {
    resources: (edited) => resources(edited ? 1 : 0),
    probe: "www.s.example",
    editZone: null,
  };
}

/** As many policies, each for a name of its own, over the countries of the world. */
function manyPolicies(folder: string, count: number): Subject {
  return steered(folder, (version) => policiesText(count, COUNTRIES, version));
}

/** One policy over as many networks of the operator's own. */
function manyNetworks(folder: string, count: number): Subject {
  return steered(folder, (version) => policiesText(1, networksMap(count, version)));
}

/** So long after its work a start has left nothing behind: its compilers have ended, too. Milliseconds. */
const SETTLED_MS = 50_000;

interface Step {
  readonly what: string;
  readonly cpuMs: number;
  readonly wallMs: number;
}

/** Waits until the server has nothing to do; gives the processor time since `before`. */
async function quiet(
  server: Server,
  what: string,
  before: number,
  startedAt: number,
): Promise<Step> {
  const { cpuMs, at } = await untilIdle(server.pid);
  return { what, cpuMs: round(cpuMs - before), wallMs: round(at - startedAt) };
}

const SUBJECTS = { zones: manyZones, policies: manyPolicies, networks: manyNetworks };

/** One start with all that is measured in it. */
async function measure(name: string, program: string, flags: readonly string[]): Promise<Row> {
  const [kind, count] = name.split(":");
  const make = SUBJECTS[kind as keyof typeof SUBJECTS];
  if (make === undefined) throw new Error(`${name}: no such subject`);
  return inFolder(async (folder) => {
    const subject = make(folder, Number(count));
    const options = { folder, program, probe: subject.probe, waitMs: 600_000, nodeFlags: flags };
    const steps: Step[] = [];
    const run = async (resources: string, what: string, more: boolean): Promise<void> => {
      const startedAt = performance.now();
      const server = await startAzimuth({ ...options, resources });
      try {
        steps.push(await quiet(server, what, 0, startedAt));
        await pause(SETTLED_MS);
        const rssMiB = round(server.rssMiB());
        logLine(
          `${name}: ${JSON.stringify({ ...steps.at(-1), rssMiB, first: round(server.firstAnswerMs) })}`,
        );
        rss = Math.max(rss, rssMiB);
        if (more) await edits(server, subject, join(folder, "azimuth.yaml"), steps, name);
      } finally {
        await server.stop();
      }
    };
    let rss = 0;
    await run(subject.resources(false), "start", true);
    await run(subject.resources(false), "restart", false);
    return { name, rssMiB: rss, steps };
  });
}

interface Row {
  readonly name: string;
  readonly rssMiB: number;
  readonly steps: readonly Step[];
}

async function edits(
  server: Server,
  subject: Subject,
  config: string,
  steps: Step[],
  name: string,
): Promise<void> {
  const step = async (what: string, change: () => Promise<void> | void): Promise<void> => {
    const [before, startedAt] = [spentMs(server.pid), performance.now()];
    await change();
    const changedMs = round(performance.now() - startedAt);
    steps.push(await quiet(server, what, before, startedAt));
    logLine(`${name}: ${JSON.stringify({ ...steps.at(-1), changedMs })}`);
  };
  const { editZone } = subject;
  if (editZone !== null) {
    const asker = await openAsker(server.port);
    await step("zone file", async () => {
      editZone();
      while ((await asker.ask("www.z0.example", 20)) !== "192.0.2.2") await pause(2);
    });
    asker.close();
  }
  const text = readFileSync(config, "utf8");
  await step("configuration", () => {
    replaceFile(config, text.replace(subject.resources(false), subject.resources(true)));
  });
  await step("SIGHUP", () => void process.kill(server.pid, "SIGHUP"));
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    program: { type: "string" },
    flags: { type: "string", default: "" },
    print: { type: "boolean", default: false },
  },
});
const flags = values.flags.split(" ").filter((flag) => flag !== "");
const rows = await inFolder(async (folder) => {
  const program = values.program ?? compileProgram(folder);
  const got: Row[] = [];
  for (const name of positionals) got.push(await measure(name, program, flags));
  return got;
});
const WHAT = ["start", "restart", "zone file", "configuration", "SIGHUP"];
process.stdout.write(
  `${tableText({
    title: "Processor time by what is configured, milliseconds",
    head: ["configured", ...WHAT, "resident MiB"],
    rows: rows.map(({ name, steps, rssMiB }) => [
      name,
      ...WHAT.map((what) => steps.find((step) => step.what === what)?.cpuMs ?? "–"),
      rssMiB,
    ]),
  })}\n`,
);
if (!values.print) {
  storeResults("growth", `node bench/growth.ts ${process.argv.slice(2).join(" ")}`, {
    growth: rows,
  });
}
