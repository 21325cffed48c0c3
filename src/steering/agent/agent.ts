// SPDX-License-Identifier: Apache-2.0
/**
 * Connects the parts of the agent: measurements, HTTP server, configuration.
 *
 * Invariant
 *   A1  A configuration comes into force as a whole. One with an error, or with an address that
 *       cannot be opened, changes nothing.
 */
import { existsSync, readFileSync } from "node:fs";
import type { RequestListener } from "node:http";
import { dirname, resolve } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { createFetched } from "./fetched.ts";
import { type AgentLog, createTroubles } from "./log.ts";
import { type AgentOptions, parseOptions } from "./options.ts";
import { type PushOptions, pushReport } from "./push.ts";
import type { Report } from "./report.ts";
import { createSampler, pauseAfter, type Sampler } from "./sampler.ts";
import { createPages, type Door, openDoor } from "./server.ts";

export interface Agent {
  readonly port: () => number;
  /** Reads the configuration again; rejects with the reason if it is refused. */
  reload(): Promise<void>;
  close(): Promise<void>;
}

interface State {
  readonly configFile: string;
  readonly pages: RequestListener;
  readonly log: AgentLog;
  readonly trouble: ReturnType<typeof createTroubles>;
  options: AgentOptions;
  sampler: Sampler;
  door: Door;
  token: string | null;
  closed: boolean;
  readonly timers: { sample?: NodeJS.Timeout; fetch?: NodeJS.Timeout };
}

/** Options of a text, or an error with every fault of it. */
export function readOptions(configFile: string, text: string): AgentOptions {
  const found = parseOptions(text, (path) => resolve(dirname(configFile), path));
  if ("listen" in found) return found;
  const lines = found.map(({ line, text: why }) => `${configFile}:${line}: ${why}`);
  throw new Error(lines.join("\n"));
}

/** Rejects if it cannot begin. `text` is what the file has; "" for defaults. */
export async function startAgent(configFile: string, text: string, log: AgentLog): Promise<Agent> {
  const trouble = createTroubles(log);
  const options = readOptions(configFile, text);
  const pages = createPages(
    () => reportOf(state),
    () => state.token,
  );
  const state: State = {
    configFile,
    pages,
    log,
    trouble,
    options,
    closed: false,
    timers: {},
    sampler: createSampler({ options, trouble }),
    door: await openDoor(options, pages),
    token: options.tokenFile === "" ? "" : null,
  };
  await measure(state);
  follow(state);
  return {
    port: () => state.door.port,
    async reload() {
      await apply(state, readOptions(configFile, readFileSync(configFile, "utf8")));
      follow(state);
    },
    async close() {
      state.closed = true;
      clearTimeout(state.timers.sample);
      clearTimeout(state.timers.fetch);
      await state.door.close();
    },
  };
}

/** A1 */
async function apply(state: State, next: AgentOptions): Promise<void> {
  state.door = await movedDoor(state, next);
  state.options = next;
  state.sampler = createSampler({ options: next, trouble: state.trouble });
  state.token = next.tokenFile === "" ? "" : null;
  await measure(state);
}

/** Measures once, and again after the interval. */
async function measure(state: State): Promise<void> {
  const { sampler, door, options, timers, trouble } = state;
  clearTimeout(timers.sample);
  const before = process.cpuUsage();
  state.token = tokenOf(options, state.token, trouble);
  try {
    door.renew();
    trouble("certificate", null);
  } catch (error) {
    trouble(
      "certificate",
      `the new certificate cannot be loaded, and the old one stays in use: ${reasonOf(error)}`,
    );
  }
  const isFirst = sampler.last() === null;
  await sampler.sample();
  const { user, system } = process.cpuUsage(before);
  const pauseMs = pauseAfter((user + system) / 1000, options.intervalMs);
  if (state.closed || sampler !== state.sampler) return;
  if (options.push !== null) void push(state, options.push);
  // Rates need a second measurement.
  timers.sample = setTimeout(measure, isFirst ? SECOND_MS : pauseMs, state);
}

/** Never waits for a name server before the next measurement. */
async function push(state: State, options: PushOptions): Promise<void> {
  try {
    const report = reportOf(state);
    if (report === null) return;
    await pushReport(options, report);
    state.trouble("push", null);
  } catch (error) {
    state.trouble("push", reasonOf(error));
  }
}

/** Fetches what the configuration wants to be fetched, now and after each interval. */
function follow(state: State): void {
  const { configFile, log, timers, trouble } = state;
  clearTimeout(timers.fetch);
  const { fetch } = state.options;
  if (fetch === null || state.closed) return;
  const isOwn = fetch.file === "" || fetch.file === resolve(configFile);
  const file = isOwn ? resolve(configFile) : fetch.file;
  const fetched = createFetched({ ...fetch, file }, async (fresh) => {
    if (isOwn) await apply(state, readOptions(configFile, fresh));
  });
  const poll = async (): Promise<void> => {
    try {
      const changed = await fetched.poll();
      if (changed !== null) log("info", `${file} has changed`);
      trouble("fetch", null);
      if (changed !== null) trouble("hook", changed.hookError);
    } catch (error) {
      trouble("fetch", `the file was not updated: ${reasonOf(error)}`);
    }
    // A new configuration may say otherwise.
    if (state.options.fetch !== fetch) follow(state);
    else if (!state.closed) timers.fetch = setTimeout(poll, fetch.intervalMs);
  };
  void poll();
}

/** From the first measurement to the second. */
const SECOND_MS = 500;

/** The drain is looked up for each request: it should not wait for a measurement. */
function reportOf({ sampler, options }: State): Report | null {
  const last = sampler.last();
  return last === null ? null : { ...last, draining: existsSync(options.drainFile) };
}

/** A1: the same one if nothing about it changes. */
async function movedDoor({ options: old, door, pages }: State, next: AgentOptions): Promise<Door> {
  const keyOf = (one: AgentOptions) =>
    JSON.stringify([one.listen, one.certificate, one.key, one.clientCa]);
  if (keyOf(old) === keyOf(next)) return door;
  if (JSON.stringify(old.listen) !== JSON.stringify(next.listen)) {
    const opened = await openDoor(next, pages);
    await door.close();
    return opened;
  }
  // Two cannot have one address: the old one comes back if the new one cannot open.
  await door.close();
  try {
    return await openDoor(next, pages);
  } catch (error) {
    await openDoor(old, pages).then((again) => Object.assign(door, again));
    throw error;
  }
}

const TOKEN = /^[A-Za-z0-9._~+/-]+=*$/;

/** The token of the file; a last good one stays, and without any nobody is let in. */
function tokenOf(
  { tokenFile }: AgentOptions,
  before: string | null,
  trouble: (what: string, reason: string | null) => void,
): string | null {
  if (tokenFile === "") return "";
  try {
    const token = readFileSync(tokenFile, "utf8").trim();
    if (!TOKEN.test(token)) throw new Error("the file does not contain a token");
    trouble("tokenFile", null);
    return token;
  } catch (error) {
    trouble("tokenFile", reasonOf(error));
    return before;
  }
}
