// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the agent, a small program on a served machine that reports that machine's load to the name
 * servers. This file connects its parts: the periodic measurement, the HTTP server, the push of
 * reports, the fetch of a remote file, and the reload of the configuration.
 *
 * Invariant
 *   A1  A configuration comes into force as a whole. One with an error, or with an address that
 *       cannot be opened, changes nothing.
 */
import { existsSync, readFileSync } from "node:fs";
import type { RequestListener } from "node:http";
import { dirname, resolve } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import { requireText } from "../../base/common/text.ts";
import { createFetchedFile } from "./fetched.ts";
import { type AgentLog, createTroubleReporter } from "./log.ts";
import type { AgentOptions } from "./options.ts";
import { parseOptions } from "./parse-options.ts";
import { type PushOptions, pushReport } from "./push.ts";
import type { Report } from "./report.ts";
import { computeSamplePauseMs, createSampler, type Sampler } from "./sampler.ts";
import { type AgentServer, createPages, openAgentServer } from "./server.ts";

export interface Agent {
  readonly port: () => number;
  /** Reads the configuration again; rejects with the reason if it is refused. */
  reload(): Promise<void>;
  close(): Promise<void>;
}

interface State {
  readonly configFile: string;
  /** The handler of HTTP requests. It is kept when the server is reopened. */
  readonly pages: RequestListener;
  readonly log: AgentLog;
  /** Logs when a part begins to fail (a reason) and when it recovers (null). */
  readonly trouble: ReturnType<typeof createTroubleReporter>;
  options: AgentOptions;
  sampler: Sampler;
  server: AgentServer;
  /** The token that requests must carry. "" if none is required; null refuses every request. */
  token: string | null;
  closed: boolean;
  readonly timers: { sample?: NodeJS.Timeout; fetch?: NodeJS.Timeout };
}

/** Parses the text of the configuration file. Throws an error that lists all its faults. */
export function readOptions(configFile: string, text: string): AgentOptions {
  const parsed = parseOptions(text, (path) => resolve(dirname(configFile), path));
  if ("listen" in parsed) return parsed;

  const lines = parsed.map(({ line, text: why }) => `${configFile}:${line}: ${why}`);
  throw new Error(lines.join("\n"));
}

/** Rejects if the agent cannot start. `text` is the content of the file; "" gives the defaults. */
export async function startAgent(configFile: string, text: string, log: AgentLog): Promise<Agent> {
  const trouble = createTroubleReporter(log);
  const options = readOptions(configFile, text);
  const pages = createPages(
    () => buildReport(state),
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
    server: await openAgentServer(options, pages),
    /** A required token is null until `measure` has read it, so requests are refused until then. */
    token: options.tokenFile === "" ? "" : null,
  };

  await measure(state);
  startFetching(state);

  return {
    port: () => state.server.port,
    async reload() {
      await applyOptions(
        state,
        readOptions(configFile, requireText(configFile, readFileSync(configFile))),
      );
      startFetching(state);
    },
    async close() {
      state.closed = true;
      clearTimeout(state.timers.sample);
      clearTimeout(state.timers.fetch);
      await state.server.close();
    },
  };
}

/** Switches to new options. The server moves first, so that its failure changes nothing (A1). */
async function applyOptions(state: State, next: AgentOptions): Promise<void> {
  state.server = await reopenServer(state, next);
  state.options = next;
  state.sampler = createSampler({ options: next, trouble: state.trouble });
  state.token = next.tokenFile === "" ? "" : null;
  await measure(state);
}

async function measure(state: State): Promise<void> {
  const { sampler, server, options, timers, trouble } = state;
  clearTimeout(timers.sample);
  const cpuBefore = process.cpuUsage();

  state.token = readToken(options, state.token, trouble);
  try {
    server.renew();
    trouble("certificate", null);
  } catch (error) {
    trouble(
      "certificate",
      `the new certificate cannot be loaded, and the old one stays in use: ${reasonOf(error)}`,
    );
  }

  const isFirst = sampler.last() === null;
  await sampler.sample();
  const { user, system } = process.cpuUsage(cpuBefore);
  const pauseMs = computeSamplePauseMs((user + system) / 1000, options.intervalMs);

  // A reload during the measurement has replaced the sampler, and has started its own cycle.
  if (state.closed || sampler !== state.sampler) return;
  if (options.push !== null) void pushCurrentReport(state, options.push);
  // Rates need a second measurement.
  timers.sample = setTimeout(measure, isFirst ? SECOND_SAMPLE_DELAY_MS : pauseMs, state);
}

/**
 * Pushes the report. It is not awaited, so a slow name server never delays the next measurement.
 */
async function pushCurrentReport(state: State, options: PushOptions): Promise<void> {
  try {
    const report = buildReport(state);
    if (report === null) return;
    await pushReport(options, report);
    state.trouble("push", null);
  } catch (error) {
    state.trouble("push", reasonOf(error));
  }
}

/** Polls the `fetch` URL, at once and after each interval. A new agent configuration is applied. */
function startFetching(state: State): void {
  const { configFile, log, timers, trouble } = state;
  clearTimeout(timers.fetch);
  const { fetch } = state.options;
  if (fetch === null || state.closed) return;

  const isAgentConfig = fetch.file === "" || fetch.file === resolve(configFile);
  const file = isAgentConfig ? resolve(configFile) : fetch.file;
  // The callback runs before a new text replaces the file. If it throws, the old file stays.
  const fetched = createFetchedFile({ ...fetch, file }, async (newText) => {
    if (!isAgentConfig) return;
    await applyOptions(
      state,
      readOptions(configFile, requireText(configFile, Buffer.from(newText))),
    );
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
    // A new configuration may have changed the fetch options.
    if (state.options.fetch !== fetch) startFetching(state);
    else if (!state.closed) timers.fetch = setTimeout(poll, fetch.intervalMs);
  };
  void poll();
}

const SECOND_SAMPLE_DELAY_MS = 500;

/** The drain file is checked for each request, so that a drain need not wait for a measurement. */
function buildReport({ sampler, options }: State): Report | null {
  const last = sampler.last();
  return last === null ? null : { ...last, draining: existsSync(options.drainFile) };
}

/**
 * Returns a server for the new options: the running one if its address and TLS files are the same.
 * If the new one cannot listen, the old one keeps serving (A1).
 */
async function reopenServer(
  { options: old, server, pages }: State,
  next: AgentOptions,
): Promise<AgentServer> {
  const serializeServerOptions = (options: AgentOptions) =>
    JSON.stringify([options.listen, options.certificate, options.key, options.clientCa]);
  if (serializeServerOptions(old) === serializeServerOptions(next)) return server;

  if (JSON.stringify(old.listen) !== JSON.stringify(next.listen)) {
    const opened = await openAgentServer(next, pages);
    await server.close();
    return opened;
  }

  // Two servers cannot listen on one address. Close the old one, and reopen it if the new one
  // fails.
  await server.close();
  try {
    return await openAgentServer(next, pages);
  } catch (error) {
    // The caller keeps its `server` object, so that object takes over the reopened listener.
    await openAgentServer(old, pages).then((reopened) => Object.assign(server, reopened));
    throw error;
  }
}

/** The syntax of a bearer token (RFC 6750 §2.1). */
const TOKEN = /^[A-Za-z0-9._~+/-]+=*$/;

/**
 * Reads the token file. On failure it returns the previous token; if that is null, all requests are
 * refused.
 */
function readToken(
  { tokenFile }: AgentOptions,
  previousToken: string | null,
  trouble: (what: string, reason: string | null) => void,
): string | null {
  if (tokenFile === "") return "";

  try {
    const token = requireText(tokenFile, readFileSync(tokenFile)).trim();
    if (!TOKEN.test(token)) throw new Error("the file does not contain a token");
    trouble("tokenFile", null);
    return token;
  } catch (error) {
    trouble("tokenFile", reasonOf(error));
    return previousToken;
  }
}
