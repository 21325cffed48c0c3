// SPDX-License-Identifier: Apache-2.0
/**
 * `node bench/operations/run.ts`: the time of each command and route at a small server, at the large CDN, and at a
 * follower of it. It fails if a call fails, or if calls.ts lacks a command or route.
 *
 *   --smoke  the small site stands for the large one      --print  saves no results
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { routes } from "../../src/app/api/routes.ts";
import { verbs } from "../../src/app/cli/verbs.ts";
import { freePort } from "../../test/support/ports.ts";
import { startMachines } from "../large-cdn/machines.ts";
import { PROBE_SECS, SIZES, type Site } from "../large-cdn/site.ts";
import { environment, inFolder, logLine, round, storeResults, tableText } from "../support/kit.ts";
import { compileProgram } from "../support/server.ts";
import { labelCommand, labelRoute, makeCall, type Target } from "./caller.ts";
import { AT_A_VOTER, AT_ANY_SERVER, AT_THE_SMALL_SERVER, type Call, LEFT_OUT } from "./calls.ts";
import { createServers, startPrimary, writeFiles } from "./site.ts";

const { values } = parseArgs({
  options: {
    smoke: { type: "boolean", default: false },
    print: { type: "boolean", default: false },
  },
});

const SMALL = { form: "equal", pops: 3, policies: 3 } as const;
const LARGE = { form: "varied", ...SIZES.full } as const;
const READY_MS = 120_000;
/** A server that takes longer for a health check still works on an earlier call. */
const FREE_MS = 50;

/** Milliseconds by label. */
type Times = Record<string, number>;

/** The other calls are still made, but no result is saved. */
function fail(reason: string): void {
  logLine(`  FAILED ${reason}`);
  process.exitCode = 1;
}

/** Of several calls of one command or route, the slowest counts. */
async function timeCalls(target: Target, calls: readonly Call[]): Promise<Times> {
  const times: Times = {};
  let output = "";
  for (const call of calls) {
    let line = String(call);
    try {
      if (typeof call !== "string") line = call(JSON.parse(output));
      while ((await makeCall(target, "GET /healthz")).ms > FREE_MS);
      const outcome = await makeCall(target, line);
      times[outcome.label] = Math.max(times[outcome.label] ?? 0, round(outcome.ms, 1));
      output = outcome.output;
      if (outcome.ms > 1000) logLine(`  ${line.slice(0, 60)}: ${round(outcome.ms)} ms`);
    } catch (error) {
      fail(`${line}: ${error}`.replaceAll(/\s+/g, " ").slice(0, 500));
    }
  }
  return times;
}

/** Until the server is ready, and has had time to probe all machines. */
async function settle(target: Target): Promise<void> {
  const signal = AbortSignal.timeout(READY_MS);
  while (!(await makeCall(target, "GET /readyz").catch(() => null)))
    await pause(100, null, { signal });
  if (!values.smoke) await pause(PROBE_SECS * 1000);
}

/** The follower starts last, so that it takes no processor from the voter. */
async function timeSite(program: string, site: Site, folder: string, primary: string) {
  mkdirSync(folder);
  writeFiles(site, folder, primary);
  const ports = { voter: await freePort(), follower: await freePort() };
  const cluster = await createServers(program, folder, primary, ports);
  try {
    cluster.start("voter");
    await cluster.until("voter", ({ trouble }) => trouble === "");
    const voter = {
      program,
      folder,
      server: cluster.folder("voter"),
      port: ports.voter,
      token: "",
    };
    await makeCall(voter, "apply azimuth.yaml --yes");
    const { output } = await makeCall(voter, 'POST tokens {"name":"bench","role":"operate"}');
    voter.token = JSON.parse(output).token;
    await settle(voter);
    const isSmall = site.pops === SMALL.pops;
    const calls = [...AT_ANY_SERVER, ...AT_A_VOTER, ...(isSmall ? AT_THE_SMALL_SERVER : [])];
    const atVoter = await timeCalls(voter, calls);
    if (isSmall && !values.smoke) return { atVoter, atFollower: {} as Times };

    logLine("its follower");
    cluster.start("follower");
    const follower = { ...voter, server: cluster.folder("follower"), port: ports.follower };
    await settle(follower);
    return { atVoter, atFollower: await timeCalls(follower, AT_ANY_SERVER) };
  } finally {
    await cluster.endAll();
  }
}

function listUntimed(times: Times): string[] {
  const leftOut = Object.values(LEFT_OUT).flatMap((names) => names.split(", "));
  return [
    ...routes.filter(({ id }) => !leftOut.includes(id)).map(labelRoute),
    ...verbs.filter(({ name }) => !leftOut.includes(name)).map(labelCommand),
  ].filter((label) => !(label in times));
}

await inFolder(async (folder) => {
  const facts = environment();
  const program = compileProgram(join(folder, "program"));
  const machines = await startMachines(folder);
  const primary = await startPrimary(program, join(folder, "primary"));
  const time = (name: string, size: typeof SMALL | typeof LARGE) => {
    logLine(`${name} site`);
    const site = { ...size, probePort: machines.port, hasLoads: false };
    return timeSite(program, site, join(folder, name), `127.0.0.1:${primary.port}`);
  };

  try {
    const small = await time("small", SMALL);
    const large = values.smoke ? small : await time("large", LARGE);
    const columns = [small.atVoter, large.atVoter, large.atFollower];
    const slowest = (label: string): number => Math.max(...columns.map((one) => one[label] ?? 0));
    const rows = Object.keys(small.atVoter)
      .sort((a, b) => slowest(b) - slowest(a))
      .map((label) => [`\`${label}\``, ...columns.map((times) => times[label] ?? "–")]);
    const table = { title: "ms", head: ["", "small server", "large CDN", "its follower"], rows };
    process.stdout.write(tableText(table));

    for (const label of listUntimed(small.atVoter)) fail(`${label} was not timed`);
    if (process.exitCode || values.print) return;

    const results = { tables: [{ ...table, rows: rows.slice(0, 10) }], others: rows.slice(10) };
    const command = ["node bench/operations/run.ts", ...process.argv.slice(2)].join(" ");
    storeResults("operations", command, results, facts);
  } finally {
    await primary.stop();
    await machines.stop();
  }
});
