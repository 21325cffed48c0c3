// SPDX-License-Identifier: Apache-2.0
/**
 * Measures the latency of this machine's clients, by network (/24 or /48), without sending them
 * anything. Linux knows the round trip time of each TCP connection, and `ss` of iproute2 prints it.
 * A file or a command of the operator can be the source instead.
 *
 * For each connection it uses the shortest round trip of the last minutes (`minrtt`). The smoothed
 * time would include the client's delayed ACKs, and the queue that its own downloads fill.
 *
 * Invariants
 *   T1  Work and memory are bounded: `ss` is killed after CONNECTIONS_MAX connections. Linux lists
 *       the connections of one family in hash order, so the first ones are a fair sample.
 *   T2  A report has at most NETWORKS_MAX networks, chosen at random each time, and never an
 *       address.
 *   T3  A measurement that finds no network has a `latencyProblem` with the reason.
 */
import { closeSync, openSync, readSync, statSync } from "node:fs";
import type { LatencyProblem } from "../../base/common/latency-problem.ts";
import { reasonOf } from "../../base/common/reason.ts";
import type { LatencySource } from "./options.ts";
import type { NetworkLatencies, Report } from "./report.ts";

export const CONNECTIONS_MAX = 4000;
export const NETWORKS_MAX = 256;
const PERCENTILE = 0.95;
/** A longer round trip is not a plausible network latency, and is ignored. */
const MS_MAX = 10_000;
const TIMEOUT_MS = 5000;
/** A file that has not changed for this long is stale. */
const FILE_AGE_MAX_MS = 600_000;
/** Only this many octets at the end of a file are read: the newest lines of a log are its last. */
const FILE_END_SIZE = 40_000;
/** This many unusable lines indicate a wrong format. Fewer may just be a heading. */
const UNUSABLE_LINES_MIN = 3;
/** Characters that are kept of a program's error output. */
const ERROR_OUTPUT_MAX = 200;

export type Measurement = Pick<Report, "latencies" | "latencyProblem">;

type Problem = Omit<LatencyProblem, "at">;

/** A problem that is certainly a fault of the set-up. */
const faultProblem = (reason: string): Problem => ({ reason, mayBeIdle: false });
/** A problem whose cause may be just that the machine has no clients now. */
const idleProblem = (reason: string): Problem => ({ reason, mayBeIdle: true });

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
      const problem = idleProblem(`${source.file} has not changed for ten minutes`);
      return { latencyProblem: { at, ...problem } };
    }

    const errorOutput = await readSource(source, ports, reader);
    const latencies = { at, ms: reader.result(random) };
    if (Object.keys(latencies.ms).length > 0) return { latencies };

    const problem = await explainEmptyList(source, ports, errorOutput, reader.countUnusable());
    return { latencies, latencyProblem: { at, ...problem } };
  } catch (error) {
    const place = source.kind === "file" ? `${source.file}: ` : "";
    return { latencyProblem: { at, ...faultProblem(place + reasonOf(error)) } };
  }
}

/**
 * Feeds the source's lines to `reader`. Returns the error output of a command that succeeded, else
 * "".
 */
async function readSource(
  source: LatencySource,
  ports: readonly number[],
  reader: LineReader,
): Promise<string> {
  if (source.kind === "command")
    return runProgram("the command", ["/bin/sh", "-c", source.command], reader.take);

  if (source.kind === "file") {
    readFileEnd(source.file, reader);
    return "";
  }

  // Ask for each family separately: in one list IPv4 comes first, and a busy machine would never
  // reach IPv6.
  for (const family of ["-4", "-6"]) {
    reader.begin(CONNECTIONS_MAX / 2);
    // The flags: TCP only, with its internal times, numeric addresses, no header line.
    const words = ["ss", family, "-tinH", "state", "established", buildPortFilter(ports)];
    await runProgram("ss", words, reader.take);
  }
  return "";
}

function buildPortFilter(ports: readonly number[]): string {
  return `( ${ports.map((port) => `sport = :${port}`).join(" or ")} )`;
}

/** Finds the reason why a measurement has no network (T3). */
async function explainEmptyList(
  source: LatencySource,
  ports: readonly number[],
  errorOutput: string,
  unusableCount: number,
): Promise<Problem> {
  if (source.kind === "ss") {
    const portsText = `port ${ports.join(" or ")}`;
    const remedy = "check `ports`, and whether the web server runs in a container";
    return (await listListeners(ports)) === ""
      ? faultProblem(`nothing listens on ${portsText} in the agent's network namespace: ${remedy}`)
      : idleProblem(`ss shows no connections to ${portsText}: ${remedy}`);
  }

  // A pipe has the exit code of its last command, so only the error output shows that an earlier
  // command has failed.
  if (errorOutput !== "") return faultProblem(`the command gives no measurements: ${errorOutput}`);

  const name = source.kind === "file" ? source.file : "the output of the command";
  if (unusableCount < UNUSABLE_LINES_MIN) return idleProblem(`${name} has no measurements`);
  return faultProblem(
    `no line in ${name} has an address and up to ${MS_MAX} milliseconds: check the format and the unit`,
  );
}

/**
 * Returns the output of `ss` for the sockets that listen on these ports. `withPrograms` adds the
 * names of their programs, as far as the user may see them.
 */
export async function listListeners(
  ports: readonly number[],
  withPrograms = false,
): Promise<string> {
  let lines = "";
  await runProgram(
    "ss",
    ["ss", withPrograms ? "-tlnHp" : "-tlnH", buildPortFilter(ports)],
    (text) => {
      lines += text;
      return lines.length < FILE_END_SIZE;
    },
  );
  return lines.trim();
}

interface LineReader {
  /** Starts a new output, of which at most `countMax` measurements are used. */
  begin(countMax: number): void;
  /** Consumes a piece of output. Returns false once enough measurements were read. */
  readonly take: (text: string) => boolean;
  /**
   * Counts the lines without a valid time. Meaningless for `ss`, which has two lines for a
   * connection.
   */
  countUnusable(): number;
  /** Ends the input, and returns the 95th percentile of each chosen network (T2). */
  readonly result: (random: () => number) => NetworkLatencies["ms"];
}

/**
 * Collects round trips from lines of two formats: those of `ss`, where a line with the addresses
 * precedes one with the times, and lines with an address or network and milliseconds. Other lines
 * are skipped.
 */
export function createReader(): LineReader {
  const networks = new Map<string, number[]>();
  let partialLine = "";
  // In the output of `ss`: the client network of the last line with addresses, which waits for its
  // time.
  let peer: string | null = null;
  // How many more measurements may be used (T1).
  let remaining = CONNECTIONS_MAX;
  let unusableCount = 0;

  const recordTime = (network: string | null, text: string | undefined): void => {
    const ms = Number(text);
    if (!(ms > 0 && ms <= MS_MAX)) return;
    unusableCount -= 1;
    if (network === null) return;

    const times = networks.get(network);
    if (times === undefined) networks.set(network, [ms]);
    else times.push(ms);
    remaining -= 1;
  };

  const takeLine = (line: string): void => {
    if (line.trim() === "") return;
    // The line counts as unusable until `recordTime` finds a time in it.
    unusableCount += 1;

    const plain = PLAIN_LINE.exec(line);
    if (plain !== null) {
      recordTime(addressToClientNetwork(plain[1]!), plain[2]);
      return;
    }

    const pair = ADDRESS_PAIR.exec(line);
    // The line is from `ss`. Group 1 is an IPv6 address, and group 2 an IPv4 address.
    if (pair !== null) peer = addressToClientNetwork(pair[1] ?? pair[2]!);
    const ms = /\sminrtt:([\d.]+)/.exec(line) ?? /\srtt:([\d.]+)/.exec(line);
    if (ms === null) return;
    recordTime(peer, ms[1]);
    peer = null;
  };

  return {
    begin(countMax) {
      [partialLine, peer, remaining] = ["", null, countMax];
    },
    countUnusable: () => unusableCount,
    take(text) {
      const lines = (partialLine + text).split("\n");
      partialLine = lines.pop()!;
      for (const line of lines) if (remaining > 0) takeLine(line);
      return remaining > 0;
    },
    result(random) {
      if (remaining > 0) takeLine(partialLine);

      const chosen = [...networks];
      // A partial Fisher-Yates shuffle picks the networks to report.
      for (let i = 0; i < Math.min(NETWORKS_MAX, chosen.length); i += 1) {
        const other = i + Math.floor(random() * (chosen.length - i));
        [chosen[i], chosen[other]] = [chosen[other]!, chosen[i]!];
      }

      const rows = chosen.slice(0, NETWORKS_MAX).map(([network, times]) => {
        const sorted = times.sort((a, b) => a - b);
        return [network, sorted[Math.ceil(sorted.length * PERCENTILE) - 1]!] as const;
      });
      return Object.fromEntries(rows);
    },
  };
}

/** `192.0.2.7 12.5`, also with a comma, a semicolon or a prefix length. */
const PLAIN_LINE = /^"?([\da-f]*[.:][\da-f.:]+)(?:\/\d+)?"?[\s,;]+([\d.]+)\s*$/i;
/** The local address and port, then those of the client: `[::1]:443 [2001:db8::7]:50312`. */
const ADDRESS_PAIR = /\S:\d+\s+(?:\[([\da-f.:]+)(?:%[^\s\]]*)?\]|([\d.]+)):\d+(?:\s|$)/i;

/**
 * Returns the /24 or /48 of an address. Null if the text is no address, or an IPv6 address that
 * begins with `::`, such as `::1`.
 */
export function addressToClientNetwork(address: string): string | null {
  const [, a, b, c] = /^(?:::ffff:)?(\d+)\.(\d+)\.(\d+)\.\d+$/i.exec(address) ?? [];
  if (c !== undefined) return `${a}.${b}.${c}.0/24`;

  // `::` stands for at least two groups of zeros, so the groups after it are not part of the /48.
  const [head = ""] = address.split("::");
  const groups = [...head.split(":"), "0", "0"].slice(0, 3);
  if (!/^[\da-f]{1,4}$/i.test(groups[0]!)) return null;
  return `${groups.join(":")}::/48`;
}

function readFileEnd(file: string, reader: LineReader): void {
  const { size } = statSync(file);
  const fd = openSync(file, "r");
  try {
    const octets = Buffer.alloc(FILE_END_SIZE);
    const start = Math.max(0, size - octets.length);
    const text = octets.toString("latin1", 0, readSync(fd, octets, 0, octets.length, start));
    // A read from the middle of the file begins inside a line, which is dropped.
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
  // Loaded without `import` to save memory; see server.ts.
  const { spawn } = process.getBuiltinModule("node:child_process");
  return new Promise((resolve, reject) => {
    const child = spawn(program!, words, { stdio: ["ignore", "pipe", "pipe"] });
    let errors = "";
    // Stops the program and settles the promise; only the first call counts. Null means success.
    const end = (failure: string | null): void => {
      clearTimeout(timer);
      child.stdout.destroy();
      child.stderr.destroy();
      child.kill("SIGKILL");

      const errorLine = errors.trim().split("\n", 1)[0]!;
      if (failure === null) resolve(errorLine);
      else reject(new Error(errorLine === "" ? failure : `${failure}: ${errorLine}`));
    };
    const timer = setTimeout(end, TIMEOUT_MS, `${name} took too long`);

    child.stdout.setEncoding("latin1").on("data", (text: string) => {
      if (!take(text)) end(null);
    });
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      errors = (errors + text).slice(0, ERROR_OUTPUT_MAX);
    });
    child.on("error", () =>
      end(`${name} cannot be run${name === "ss" ? ": install iproute2" : ""}`),
    );
    child.on("close", (code, signal) =>
      end(code === 0 ? null : `${name} exited with ${code ?? signal}`),
    );
  });
}
