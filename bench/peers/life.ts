// SPDX-License-Identifier: Apache-2.0
/**
 * One server with one zone: configure, start, check, edit, stop. There is no load here, so a test can run
 * the same steps as the benchmark.
 */
import { execFile } from "node:child_process";
import { copyFileSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { freePort } from "../../test/support/ports.ts";
import { hostName, type QuestionSpec, writeQuestions } from "../load/questions.ts";
import { ANYTHING, type Asker, openAsker, until, verify } from "./ask.ts";
import type {
  PeerServer,
  Place,
  Prepared,
  Reload,
  Verified,
  WorkloadName,
  ZoneFolder,
} from "./kinds.ts";
import { type Running, searchPath, startServer } from "./process.ts";
import {
  createWorkload,
  FIRST_SERIAL,
  recordLine,
  type Sizes,
  soaLine,
  type Workload,
} from "./workloads.ts";

/** Answers that are checked before the load. */
const SAMPLE = 200;
const START_WAIT_MS = 60_000;
const LOG_WAIT_MS = 2000;
const EDIT_WAIT_MS = 60_000;
/** Odd, so that the last one leaves EDITED_ADDRESS. */
const EDITS = 3;
const EDIT_PAUSE_MS = 1000;
/** The record that is edited, and that a start waits for. */
const PROBED = 77;
/** What it is after the edit. */
export const EDITED_ADDRESS = "192.0.2.77";

const execute = promisify(execFile);

/** A workload with its files, made once and used by all servers. */
export interface Ready {
  readonly workload: Workload;
  readonly zoneFile: string;
  readonly questionsFile: string;
  /** Checked one by one before the load. */
  readonly sample: readonly QuestionSpec[];
}

/** As much of that as configuring a server and loading it needs. */
export interface Prepares extends Pick<Ready, "zoneFile" | "questionsFile"> {
  readonly workload: Pick<Workload, "apex" | "steering" | "questions">;
}

/** Writes a workload's zone and questions into `folder`. */
export function makeReady(folder: string, name: WorkloadName, sizes: Sizes): Ready {
  const workload = createWorkload(name, sizes);
  const zoneFile = join(folder, `${name}.zone`);
  const questionsFile = join(folder, `${name}.questions`);
  writeFileSync(zoneFile, workload.zoneText());
  const questions = [...workload.questions()];
  writeQuestions(questionsFile, questions);
  const step = Math.max(1, Math.floor(questions.length / SAMPLE));
  const sample = questions.filter((_, i) => i % step === 0).slice(0, SAMPLE);
  return { workload, zoneFile, questionsFile, sample };
}

/** One server under one workload, configured. */
export interface Instance {
  readonly server: PeerServer;
  readonly ready: Ready;
  readonly prepared: Prepared;
  readonly port: number;
  readonly zoneFile: string;
}

/** Gives a server its folder, its zone, a place and its configuration. */
export async function configure<R extends Prepares>(
  server: PeerServer,
  ready: R,
  folder: string,
  place?: Place,
): Promise<Omit<Instance, "ready"> & { readonly ready: R }> {
  const { apex, steering } = ready.workload;
  const zoneFile = join(folder, server.zonePath?.(apex) ?? `${apex}.zone`);
  mkdirSync(dirname(zoneFile), { recursive: true });
  copyFileSync(ready.zoneFile, zoneFile);
  const { port, ...more } = place ?? { host: "127.0.0.1", port: await freePort(), xdp: null };
  const site = { folder, port, controlPort: await freePort(), apex, zoneFile, steering, ...more };
  const prepared = server.configure(site);
  return { server, ready, prepared, port, zoneFile };
}

/** Configures a server for a folder of zones. Its reload command is for the first of them. */
export async function configureZones(
  server: PeerServer,
  zones: ZoneFolder,
  folder: string,
): Promise<Pick<Instance, "prepared" | "port">> {
  const apex = zones.apexes[0]!;
  const place = { host: "127.0.0.1", port: await freePort(), xdp: null };
  const zone = { apex, zoneFile: join(zones.path, apex), steering: null };
  const site = { folder, ...place, controlPort: await freePort(), ...zone, zones };
  return { prepared: server.configure(site), port: place.port };
}

/** The right answers of this server. */
export function expectedOf({ server, ready }: Instance): Workload["expected"] {
  const { steering, expected } = ready.workload;
  if (server.answers === "right" || steering === null) return expected;
  return () => steering.edges[steering.fallback]!;
}

/** The question that a start waits for. */
function probeOf({ ready }: Instance): QuestionSpec {
  if (ready.workload.steering !== null) return ready.sample[0]!;
  return { name: hostName(PROBED), type: "A" };
}

/** The right answer to it, before an edit. */
export function probedAddress(instance: Instance): string {
  if (instance.server.answers === "no") return ANYTHING;
  return expectedOf(instance)(probeOf(instance))!;
}

/** A server that answers. */
export interface Begun {
  readonly running: Running;
  readonly asker: Asker;
  /** From the start of the process to its first right answer. */
  readonly startMs: number;
}

/** Starts the server and waits until it answers with `wanted`. */
export function begin(instance: Instance, wanted: string): Promise<Begun> {
  return startAnswering(instance, probeOf(instance), wanted);
}

/** Starts a server and waits until it answers `probe` with `wanted`. */
export async function startAnswering(
  instance: Pick<Instance, "prepared" | "port">,
  probe: QuestionSpec,
  wanted: string,
  waitMs = START_WAIT_MS,
): Promise<Begun> {
  const asker = await openAsker(instance.port);
  const startedAt = performance.now();
  const running = startServer(instance.prepared);
  const broken = (): string | null => {
    const ended = running.ended();
    return ended === null ? null : `it ${ended}: ${lastLines(running.output())}`;
  };
  try {
    const startMs = await until(asker, probe, wanted, { startedAt, waitMs, broken });
    await waitForLog(running, instance.prepared.expectedLog);
    return { running, asker, startMs };
  } catch (error) {
    asker.close();
    await running.stop();
    throw new Error(`it did not start: ${(error as Error).message}`);
  }
}

/** The output of a process can arrive after its first answer. */
async function waitForLog(running: Running, wanted: string | undefined): Promise<void> {
  if (wanted === undefined) return;
  const deadline = performance.now() + LOG_WAIT_MS;
  while (!running.output().includes(wanted)) {
    if (performance.now() > deadline) {
      throw new Error(`its log lacks "${wanted}": ${lastLines(running.output())}`);
    }
    await pause(20);
  }
}

function lastLines(text: string): string {
  return text.trim().split("\n").slice(-3).join(" | ");
}

/**
 * Changes one record and the serial on disk, as careful tools do, and waits for the answer to change;
 * EDITS times, there and back, so that the last address is EDITED_ADDRESS. Gives the times.
 */
export async function editOften(instance: Instance, begun: Begun): Promise<readonly number[]> {
  const times: number[] = [];
  for (let i = 0; i < EDITS; i += 1) {
    const addresses = [undefined, EDITED_ADDRESS] as const;
    const [from, to] = i % 2 === 0 ? addresses : addresses.toReversed();
    times.push(await edit(instance, begun, FIRST_SERIAL + i, [from, to]));
    // What a server still does about this edit is not the next one's doing.
    await pause(EDIT_PAUSE_MS);
  }
  return times;
}

/** One edit; `addresses` are before and after, undefined for the one the zone began with. */
async function edit(
  instance: Instance,
  { running, asker }: Begun,
  serial: number,
  [from, to]: readonly [string | undefined, string | undefined],
): Promise<number> {
  const file = instance.zoneFile;
  const text = readFileSync(file, "utf8");
  const edited = text
    .replace(soaLine(serial), soaLine(serial + 1))
    .replace(`\n${recordLine(PROBED, from)}`, `\n${recordLine(PROBED, to)}`);
  if (!edited.includes(`\n${recordLine(PROBED, to)}`)) throw new Error("the edit changes nothing");
  writeFileSync(`${file}.new`, edited);
  const startedAt = performance.now();
  renameSync(`${file}.new`, file);
  const reloading = requestReload(instance.prepared.reload);
  const options = { startedAt, waitMs: EDIT_WAIT_MS, broken: running.ended };
  const ms = await until(asker, probeOf(instance), to ?? probedAddress(instance), options);
  await reloading;
  return ms;
}

export async function requestReload(reload: Reload): Promise<void> {
  if (reload.by !== "command") return;
  for (const [program = "", ...args] of reload.commands) {
    await execute(program, args, { env: { ...process.env, PATH: searchPath() } }).catch((error) => {
      process.stderr.write(`${program}: ${(error as Error).message}\n`);
    });
  }
}

/** Starts a server, checks a sample of its answers, and where asked for an edit; ends it. */
export async function checkServer(
  server: PeerServer,
  ready: Ready,
  options: { readonly folder: string; readonly edits: boolean },
): Promise<Verified> {
  const instance = await configure(server, ready, options.folder);
  const begun = await begin(instance, probedAddress(instance));
  try {
    const verified = await verify(begun.asker, ready.sample, expectedOf(instance));
    if (options.edits) await editOften(instance, begun);
    return verified;
  } finally {
    begun.asker.close();
    await begun.running.stop();
  }
}
