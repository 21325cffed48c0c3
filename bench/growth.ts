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
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { spentMs, untilCalm } from "./calm.ts";
import { inFolder, round, say, storeResults, tableText } from "./kit.ts";
import { compileProgram, openAsker, type Server, startAzimuth } from "./server.ts";

/** What is measured: files in a folder, and the part of the configuration that names them. */
interface Subject {
  readonly resources: (edited: boolean) => string;
  readonly probe: string;
  /** Writes a zone file anew; null without zones. */
  readonly editZone: (() => void) | null;
}

const zoneText = (serial: number): string =>
  `$TTL 300\n@ SOA ns1 hostmaster ${serial} 7200 1800 259200 120\n@ NS ns1\nns1 A 192.0.2.53\nwww A 192.0.2.${serial}\n`;

function manyZones(folder: string, count: number): Subject {
  const place = join(folder, "zones");
  mkdirSync(place);
  const names = Array.from({ length: Math.max(1, count) }, (_, i) => `z${i}.example`);
  for (const name of names) writeFileSync(join(place, `${name}.zone`), zoneText(1));
  const rows = names.map((name, i) => (edited: boolean) => {
    const strict = edited && i === 0 ? ", strict: true" : "";
    return `  ${name}: { file: zones/${name}.zone${strict} }\n`;
  });
  return {
    resources: (edited) => `zones:\n${rows.map((row) => row(edited)).join("")}`,
    probe: `www.${names.at(-1)}`,
    editZone: () => {
      const file = join(place, `${names[0]}.zone`);
      writeFileSync(`${file}.new`, zoneText(2));
      renameSync(`${file}.new`, file);
    },
  };
}

const POPS = `pops:
  fra: { latitude: 50.1, longitude: 8.7, country: DE }
  nyc: { latitude: 40.7, longitude: -74, country: US }
pools:
  eu: { endpoints: { one: { pop: fra, v4: 192.0.2.1 } } }
  us: { endpoints: { two: { pop: nyc, v4: 192.0.2.2 } } }
`;

/** As many policies, each for a name of its own, over the countries of the world. */
function manyPolicies(folder: string, count: number): Subject {
  writeFileSync(join(folder, "s.zone"), zoneText(1));
  const ids = Array.from({ length: count }, (_, i) => `p${i}`);
  const match = "match: { EU: [eu, us], default: [us, eu] }";
  const rows = (ttl: number): string =>
    ids
      .map((id, i) => `  ${id}: { map: world, ttlSecs: ${i === 0 ? ttl : 30}, ${match} }\n`)
      .join("");
  const steered = ids.map((id) => `      ${id}: ${id}\n`).join("");
  return {
    resources: (edited) => `${POPS}maps:
  world: { country: default, default: EU }
policies:
${rows(edited ? 31 : 30)}zones:
  s.example:
    file: s.zone
    steer:
${steered}`,
    probe: "www.s.example",
    editZone: null,
  };
}

/** One policy over as many networks of the operator's own. */
function manyNetworks(folder: string, count: number): Subject {
  writeFileSync(join(folder, "s.zone"), zoneText(1));
  // Each name is a region, and a map has fewer of them than it can have prefixes.
  const perName = 100;
  const prefixOf = (n: number): string => `${11 + (n >> 16)}.${(n >> 8) & 255}.${n & 255}.0/24`;
  const networks = Array.from({ length: Math.ceil(count / perName) }, (_, i) => {
    const prefixes = Array.from({ length: perName }, (_, k) => prefixOf(i * perName + k));
    return (edited: boolean): string =>
      `      n${i}: { prefixes: [${prefixes.join(", ")}], location: ${(i + (edited && i === 0 ? 1 : 0)) % 2 === 0 ? "EU/DE" : "NA/US"} }\n`;
  });
  return {
    resources: (edited) => `${POPS}maps:
  world:
    default: EU
    networks:
${networks.map((row) => row(edited)).join("")}policies:
  p: { map: world, match: { EU: [eu, us], default: [us, eu] } }
zones:
  s.example: { file: s.zone, steer: { p: p } }
`,
    probe: "www.s.example",
    editZone: null,
  };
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
  const { cpuMs, at } = await untilCalm(server.pid);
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
        say(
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
    say(`${name}: ${JSON.stringify({ ...steps.at(-1), changedMs })}`);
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
    writeFileSync(`${config}.new`, text.replace(subject.resources(false), subject.resources(true)));
    renameSync(`${config}.new`, config);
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
