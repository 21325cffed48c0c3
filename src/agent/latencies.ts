// SPDX-License-Identifier: Apache-2.0
/**
 * Measures the latency of clients by their network, without asking them: Linux knows the round trip
 * time of each TCP connection, and `ss` of iproute2 prints it.
 *
 * Of each connection the shortest round trip of the last minutes counts (`minrtt`). The smoothed one
 * also has the delayed confirmations of the client, and the queue that its own downloads fill.
 *
 * Invariants
 *   T1  Work and memory have a bound: CONNECTIONS_MAX lines are read, and `ss` is ended then. Linux
 *       lists connections by a hash, so the first ones are no special ones.
 *   T2  A report has at most NETWORKS_MAX networks, other ones each time, and never an address.
 */
import { closeSync, openSync, readSync, statSync } from "node:fs";
import type { LatencySource } from "./options.ts";
import type { NetworkLatencies } from "./report.ts";

export const CONNECTIONS_MAX = 4000;
export const NETWORKS_MAX = 256;
const PERCENTILE = 0.95;
/** What takes longer was no measurement of a network. */
const MS_MAX = 10_000;
const TIMEOUT_MS = 5000;
/** Older figures of a file are those of another day. */
const FILE_AGE_MAX_MS = 600_000;
/** The newest lines of a log are its last ones. */
const FILE_END_SIZE = 40_000;

/** Rejects with the reason if nothing can be read. */
export async function measureLatencies(
  source: LatencySource,
  ports: readonly number[],
  random: () => number = Math.random,
): Promise<NetworkLatencies> {
  const reader = createReader();
  if (source.kind === "file") readFile(source.file, reader);
  else {
    const wanted = ports.map((port) => `sport = :${port}`).join(" or ");
    const [program, ...words] =
      source.kind === "ss"
        ? ["ss", "-tinH", "state", "established", `( ${wanted} )`]
        : ["/bin/sh", "-c", source.command];
    await readOutput(program!, words, reader);
  }
  return { at: Date.now(), ms: reader.result(random) };
}

interface LineReader {
  /** False if it has enough. */
  take(text: string): boolean;
  readonly result: (random: () => number) => NetworkLatencies["ms"];
}

/**
 * Reads lines of `ss`, where that with the addresses comes before that with the times, and lines with an
 * address or network and milliseconds. Others are left out.
 */
export function createReader(): LineReader {
  const networks = new Map<string, number[]>();
  let rest = "";
  let peer: string | null = null;
  let count = 0;
  const note = (network: string | null, text: string | undefined): void => {
    const ms = Number(text);
    if (network === null || !(ms > 0 && ms <= MS_MAX)) return;
    const all = networks.get(network);
    if (all === undefined) networks.set(network, [ms]);
    else all.push(ms);
    count += 1;
  };
  const takeLine = (line: string): void => {
    const plain = PLAIN.exec(line);
    if (plain !== null) {
      note(networkOf(plain[1]!), plain[2]);
      return;
    }
    const pair = PAIR.exec(line);
    if (pair !== null) peer = networkOf(pair[1] ?? pair[2]!);
    const ms = /\sminrtt:([\d.]+)/.exec(line) ?? /\srtt:([\d.]+)/.exec(line);
    if (ms === null) return;
    note(peer, ms[1]);
    peer = null;
  };
  return {
    take(text) {
      const lines = (rest + text).split("\n");
      rest = lines.pop()!;
      for (const line of lines) if (count < CONNECTIONS_MAX) takeLine(line);
      return count < CONNECTIONS_MAX;
    },
    result(random) {
      takeLine(rest);
      const chosen = [...networks];
      for (let i = 0; i < Math.min(NETWORKS_MAX, chosen.length); i += 1) {
        const other = i + Math.floor(random() * (chosen.length - i));
        [chosen[i], chosen[other]] = [chosen[other]!, chosen[i]!];
      }
      const rows = chosen.slice(0, NETWORKS_MAX).map(([network, all]) => {
        const sorted = all.sort((a, b) => a - b);
        return [network, sorted[Math.ceil(sorted.length * PERCENTILE) - 1]!] as const;
      });
      return Object.fromEntries(rows);
    },
  };
}

/** `192.0.2.7 12.5`, also with a comma, a semicolon or a prefix length. */
const PLAIN = /^"?([\da-f]*[.:][\da-f.:]+)(?:\/\d+)?"?[\s,;]+([\d.]+)\s*$/i;
/** Own address and port, then those of the client: `[::1]:443 [2001:db8::7]:50312`. */
const PAIR = /\S:\d+\s+(?:\[([\da-f.:]+)(?:%[^\s\]]*)?\]|([\d.]+)):\d+(?:\s|$)/i;

/** The /24 or /48 of an address; null if it is none, or of a special kind. */
export function networkOf(address: string): string | null {
  const [, a, b, c] = /^(?:::ffff:)?(\d+)\.(\d+)\.(\d+)\.\d+$/i.exec(address) ?? [];
  if (c !== undefined) return `${a}.${b}.${c}.0/24`;
  // The zeros that `::` stands for are at least two groups, and those after it are no part of the /48.
  const [head = ""] = address.split("::");
  const groups = [...head.split(":"), "0", "0"].slice(0, 3);
  if (!/^[\da-f]{1,4}$/i.test(groups[0]!)) return null;
  return `${groups.join(":")}::/48`;
}

function readFile(file: string, reader: LineReader): void {
  const { mtimeMs, size } = statSync(file);
  if (Date.now() - mtimeMs > FILE_AGE_MAX_MS) {
    throw new Error(`${file} is ignored, because it has not changed for ten minutes`);
  }
  const fd = openSync(file, "r");
  try {
    const octets = Buffer.alloc(FILE_END_SIZE);
    const start = Math.max(0, size - octets.length);
    const text = octets.toString("latin1", 0, readSync(fd, octets, 0, octets.length, start));
    reader.take(start === 0 ? text : text.slice(text.indexOf("\n") + 1));
  } finally {
    closeSync(fd);
  }
}

function readOutput(program: string, words: readonly string[], reader: LineReader): Promise<void> {
  // As in server.ts, not imported as a module.
  const { spawn } = process.getBuiltinModule("node:child_process");
  return new Promise((resolve, reject) => {
    const child = spawn(program, words, { stdio: ["ignore", "pipe", "ignore"] });
    const end = (reason: string | null): void => {
      clearTimeout(timer);
      child.stdout.destroy();
      child.kill("SIGKILL");
      if (reason === null) resolve();
      else reject(new Error(reason));
    };
    const timer = setTimeout(end, TIMEOUT_MS, `${program} took too long`);
    child.stdout.setEncoding("latin1");
    child.stdout.on("data", (text: string) => {
      if (!reader.take(text)) end(null);
    });
    child.on("error", () => end(`${program} cannot be run`));
    child.on("close", (code) => end(code === 0 ? null : `${program} exited with ${code}`));
  });
}
