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
 *       lists the connections of one family by a hash, so the first ones are no special ones.
 *   T2  A report has at most NETWORKS_MAX networks, other ones each time, and never an address.
 *   T3  A measurement without any network has a problem that gives the reason.
 */
import { closeSync, openSync, readSync, statSync } from "node:fs";
import type { LatencyProblem } from "../../base/common/latency-problem.ts";
import { reasonOf } from "../../base/common/reason.ts";
import type { LatencySource } from "./options.ts";
import type { NetworkLatencies, Report } from "./report.ts";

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
/** Fewer unusable lines may be a heading. */
const UNUSABLE_LINES_MIN = 3;
/** Characters that are kept of a program's error output. */
const COMPLAINT_MAX = 200;

export type Measurement = Pick<Report, "latencies" | "latencyProblem">;

type Problem = Omit<LatencyProblem, "at">;

const fault = (reason: string): Problem => ({ reason, mayBeIdle: false });
const silence = (reason: string): Problem => ({ reason, mayBeIdle: true });

/** Never rejects. If the source cannot be read there is no list, not even an empty one. */
export async function measureLatencies(
  source: LatencySource,
  ports: readonly number[],
  random: () => number = Math.random,
): Promise<Measurement> {
  const at = Date.now();
  const reader = createReader();
  try {
    if (source.kind === "file" && at - statSync(source.file).mtimeMs > FILE_AGE_MAX_MS) {
      const problem = silence(`${source.file} has not changed for ten minutes`);
      return { latencyProblem: { at, ...problem } };
    }

    const complaint = await readSource(source, ports, reader);
    const latencies = { at, ms: reader.result(random) };
    if (Object.keys(latencies.ms).length > 0) return { latencies };

    const problem = await explainEmptyList(source, ports, complaint, reader.countUnusable());
    return { latencies, latencyProblem: { at, ...problem } };
  } catch (error) {
    const place = source.kind === "file" ? `${source.file}: ` : "";
    return { latencyProblem: { at, ...fault(place + reasonOf(error)) } };
  }
}

/** Returns the error output of a command that has succeeded. */
async function readSource(
  source: LatencySource,
  ports: readonly number[],
  reader: LineReader,
): Promise<string> {
  if (source.kind === "command")
    return runProgram("the command", ["/bin/sh", "-c", source.command], reader.take);

  if (source.kind === "file") {
    readFile(source.file, reader);
    return "";
  }

  // In one list, all of IPv4 comes first, and a busy machine would never reach IPv6.
  for (const family of ["-4", "-6"]) {
    reader.begin(CONNECTIONS_MAX / 2);
    const words = ["ss", family, "-tinH", "state", "established", filterPorts(ports)];
    await runProgram("ss", words, reader.take);
  }
  return "";
}

function filterPorts(ports: readonly number[]): string {
  return `( ${ports.map((port) => `sport = :${port}`).join(" or ")} )`;
}

/** T3 */
async function explainEmptyList(
  source: LatencySource,
  ports: readonly number[],
  complaint: string,
  unusableCount: number,
): Promise<Problem> {
  if (source.kind === "ss") {
    const named = `port ${ports.join(" or ")}`;
    const remedy = "check `ports`, and whether the web server runs in a container";
    return (await listListeners(ports)) === ""
      ? fault(`nothing listens on ${named} in the agent's network namespace: ${remedy}`)
      : silence(`ss shows no connections to ${named}: ${remedy}`);
  }

  // A pipe has the exit code of its last command, so only this shows that an earlier one has failed.
  if (complaint !== "") return fault(`the command gives no measurements: ${complaint}`);

  const name = source.kind === "file" ? source.file : "the output of the command";
  if (unusableCount < UNUSABLE_LINES_MIN) return silence(`${name} has no measurements`);
  return fault(
    `no line in ${name} has an address and up to ${MS_MAX} milliseconds: check the format and the unit`,
  );
}

/** The lines of `ss` for sockets that listen on these ports. `withPrograms` adds those that the user may see. */
export async function listListeners(
  ports: readonly number[],
  withPrograms = false,
): Promise<string> {
  let lines = "";
  await runProgram("ss", ["ss", withPrograms ? "-tlnHp" : "-tlnH", filterPorts(ports)], (text) => {
    lines += text;
    return lines.length < FILE_END_SIZE;
  });
  return lines.trim();
}

interface LineReader {
  /** Another output begins, of which so many measurements are taken. */
  begin(countMax: number): void;
  /** False if it has enough. */
  readonly take: (text: string) => boolean;
  /** Lines that gave no time. It means nothing for `ss`, which has two lines for a connection. */
  countUnusable(): number;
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
  let room = CONNECTIONS_MAX;
  let unusableCount = 0;
  const note = (network: string | null, text: string | undefined): void => {
    const ms = Number(text);
    if (!(ms > 0 && ms <= MS_MAX)) return;
    unusableCount -= 1;
    if (network === null) return;

    const all = networks.get(network);
    if (all === undefined) networks.set(network, [ms]);
    else all.push(ms);
    room -= 1;
  };
  const takeLine = (line: string): void => {
    if (line.trim() === "") return;
    // Until `note` finds a time in it.
    unusableCount += 1;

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
    begin(countMax) {
      [rest, peer, room] = ["", null, countMax];
    },
    countUnusable: () => unusableCount,
    take(text) {
      const lines = (rest + text).split("\n");
      rest = lines.pop()!;
      for (const line of lines) if (room > 0) takeLine(line);
      return room > 0;
    },
    result(random) {
      if (room > 0) takeLine(rest);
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
  const { size } = statSync(file);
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

/**
 * Passes the output to `take` until that returns false. Resolves to the first line of the error output, and
 * rejects if the program fails.
 */
function runProgram(
  name: string,
  [program, ...words]: readonly string[],
  take: (text: string) => boolean,
): Promise<string> {
  // As in server.ts, not imported as a module.
  const { spawn } = process.getBuiltinModule("node:child_process");
  return new Promise((resolve, reject) => {
    const child = spawn(program!, words, { stdio: ["ignore", "pipe", "pipe"] });
    let errors = "";
    const end = (failure: string | null): void => {
      clearTimeout(timer);
      child.stdout.destroy();
      child.stderr.destroy();
      child.kill("SIGKILL");

      const complaint = errors.trim().split("\n", 1)[0]!;
      if (failure === null) resolve(complaint);
      else reject(new Error(complaint === "" ? failure : `${failure}: ${complaint}`));
    };
    const timer = setTimeout(end, TIMEOUT_MS, `${name} took too long`);

    child.stdout.setEncoding("latin1").on("data", (text: string) => {
      if (!take(text)) end(null);
    });
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      errors = (errors + text).slice(0, COMPLAINT_MAX);
    });
    child.on("error", () =>
      end(`${name} cannot be run${name === "ss" ? ": install iproute2" : ""}`),
    );
    child.on("close", (code, signal) =>
      end(code === 0 ? null : `${name} exited with ${code ?? signal}`),
    );
  });
}
