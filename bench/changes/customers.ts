// SPDX-License-Identifier: Apache-2.0
/**
 * `node bench/changes/customers.ts`: the processor time of one more steered name and one more policy, by the number of
 * customers. The CDN has 8 POPs of 4 machines on the built-in map. Half of its customers are names on one policy, a
 * quarter have their own policy, and a quarter a zone too.
 *
 *   --sizes 200,20000  --origins api,files   where the present customers are written
 *   --rounds 3  --changes 40
 *   --profile FOLDER  for V8's profiles      --print  saves no results
 */
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { choosePlaces, machineAddress, range } from "../large-cdn/site.ts";
import { untilIdle } from "../support/idle.ts";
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
import { costOf, type Figures, type Writable, withServer } from "./changes-cost.ts";
import { fillStore, zoneName } from "./changes-sizes.ts";
import { APEX, zoneText } from "./writers.ts";

const { values } = parseArgs({
  options: {
    sizes: { type: "string", default: "200,20000" },
    origins: { type: "string", default: "api,files" },
    rounds: { type: "string", default: "3" },
    changes: { type: "string", default: "40" },
    profile: { type: "string" },
    print: { type: "boolean", default: false },
  },
});

const POPS = 8;
const MACHINES = 4;
const RESOURCES = "/api/v1/resources";
/** The most that one POST may have. */
const BATCH_CHANGES = 1000;
const SHARED_POLICY = "shared";

interface Customer {
  readonly apex: string;
  readonly name: string;
  readonly policy: string;
}

function describeCustomer(i: number): Customer {
  const apex = i % 4 === 3 ? zoneName((i + 1) / 4) : APEX;
  return { apex, name: `c${i}.${apex}`, policy: i % 4 < 2 ? SHARED_POLICY : `c${i}` };
}

const policyValue = (i: number) => ({ pool: "edge", ttlSecs: 20 + (i % 7) * 10 });

/** The sections of the configuration, with these customers in it. */
function writeSections(customers: readonly Customer[]): string {
  const zones = Map.groupBy(customers, ({ apex }) => apex);
  return [
    "pops:",
    ...choosePlaces(POPS).map(([y, x], pop) => `  p${pop}: { latitude: ${y}, longitude: ${x} }`),
    "maps: { world: { database: builtin } }",
    "pools:",
    "  edge:",
    "    endpoints:",
    ...range(POPS).flatMap((pop) =>
      range(MACHINES).map(
        (i) => `      p${pop}-${i}: { pop: p${pop}, v4: ${machineAddress(pop, i)} }`,
      ),
    ),
    "policies:",
    `  ${SHARED_POLICY}: { pool: edge }`,
    ...customers.flatMap(({ policy }, i) =>
      policy === SHARED_POLICY ? [] : `  ${policy}: ${JSON.stringify(policyValue(i))}`,
    ),
    zones.size === 0 ? "zones: {}" : "zones:",
    ...[...zones].flatMap(([apex, own]) => [
      `  ${apex}:`,
      "    file: zone",
      "    steer:",
      ...own.map(({ name, policy }) => `      ${name}: ${policy}`),
    ]),
  ].join("\n");
}

async function addByApi({ send }: Writable, customers: readonly Customer[]): Promise<void> {
  const changes = customers.flatMap(({ name, policy }, i) => [
    ...(policy === SHARED_POLICY ? [] : [{ kind: "policies", id: policy, value: policyValue(i) }]),
    { kind: "names", id: name, value: { policy } },
  ]);
  for (let from = 0; from < changes.length; from += BATCH_CHANGES) {
    const batch = changes.slice(from, from + BATCH_CHANGES);
    const status = await send("POST", RESOURCES, { changes: batch });
    if (status !== 200) throw new Error(`a batch of customers has got ${status}`);
  }
}

async function measureChanges({ server, send }: Writable, size: number): Promise<Figures> {
  const put = async (path: string, value: object): Promise<boolean> =>
    [200, 201].includes(await send("PUT", `${RESOURCES}/${path}`, { value }));
  // The new ids are spread over the sorted lists.
  const newId = (i: number): string => `c${(i * 7919) % size}-new${i}`;
  const changes: Record<string, (i: number) => Promise<boolean>> = {
    "one more name": (i) => put(`names/${newId(i)}.${APEX}`, { policy: SHARED_POLICY }),
    "one more policy": (i) => put(`policies/${newId(i)}`, policyValue(i)),
  };

  const figures: Record<string, number> = {};
  for (const [label, change] of Object.entries(changes)) {
    await untilIdle(server.pid);
    const begunMs = Number(process.hrtime.bigint() / 1_000_000n);
    figures[label] = await costOf(server, Number(values.changes), change);
    // V8's profiles have the same clock.
    const endedMs = Number(process.hrtime.bigint() / 1_000_000n);
    logLine(`  ${label}: ${figures[label]} ms (clock ${begunMs} to ${endedMs})`);
  }
  return figures;
}

function measureRound(program: string, origin: string, size: number): Promise<Figures> {
  return inFolder((folder) => {
    const customers = range(size).map(describeCustomer);
    const isByApi = origin === "api";
    if (isByApi) fillStore(folder, 1, 1 + Math.floor(size / 4));
    else writeFileSync(join(folder, "zone"), zoneText(1));

    const resources = writeSections(isByApi ? [] : customers);
    const { profile } = values;
    const nodeFlags = profile ? ["--cpu-prof", `--cpu-prof-dir=${resolve(profile)}`] : [];
    return withServer({ folder, program, resources, nodeFlags }, async (one) => {
      if (isByApi) await addByApi(one, customers);
      return measureChanges(one, size);
    });
  });
}

async function compareSizes(programs: ReadonlyMap<string, string>, origin: string): Promise<Table> {
  const sizes = values.sizes.split(",").map(Number);
  const cases = sizes.flatMap((size) =>
    [...programs].map(([side, program]) => {
      const measure = (): Promise<Figures> => {
        logLine(`${side}, ${size} customers of the ${origin}`);
        return measureRound(program, origin, size);
      };
      return [`${side} ${size}`, measure] as const;
    }),
  );
  const results = await interleave(Object.fromEntries(cases), Number(values.rounds));

  const rows = Object.keys(Object.values(results)[0]![0]!).flatMap((label) =>
    [...programs.keys()].map((side) => {
      const costs = sizes.map((size) =>
        median(results[`${side} ${size}`]!.map((figures) => figures[label]!)),
      );
      const ratio = (costs.at(-1)! / costs[0]!).toFixed(1);
      return [`${label}, ${side}`, ...costs.map((ms) => round(ms, 1)), ratio];
    }),
  );
  const head = ["CPU ms", ...sizes.map((size) => size.toLocaleString("en")), "ratio"];
  return { title: `Customers of the ${origin}`, head, rows };
}

await inFolder(async (folder) => {
  const facts = environment();
  const programs = new Map(Object.entries(compilePrograms(folder)));

  const tables: Table[] = [];
  for (const origin of values.origins.split(",")) {
    tables.push(await compareSizes(programs, origin));
    process.stdout.write(`${tableText(tables.at(-1)!)}\n`);
  }
  const command = ["node bench/changes/customers.ts", ...process.argv.slice(2)].join(" ");
  if (!values.print) storeResults("customers", command, { tables }, facts);
});
