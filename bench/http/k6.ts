// SPDX-License-Identifier: Apache-2.0
/** Grafana k6 as a program: found or built, run for one step, its summary read. */
import { execFileSync, spawn } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { hasCommand, logLine, ROOT } from "../support/kit.ts";
import { pinned } from "../support/server.ts";

const SCRIPT = join(ROOT, "k6/steps.js");

/** What k6 measured of one way at one rate. */
export interface Figures {
  /** Requests that were answered, per second. */
  readonly perSec: number;
  /** Part of the requests that found no free connection, so that they were never sent. */
  readonly dropped: number;
  /** Part of the answers that were wrong or missing. */
  readonly failed: number;
  /** From sending to the last octet, milliseconds. */
  readonly p50: number;
  readonly p95: number;
  readonly p99: number;
  /** Processor time of k6 for a request, microseconds: with a server as quick, k6 is the limit. */
  readonly k6Micros: number;
  /** Whether all thresholds of k6/steps.js were met. */
  readonly met: boolean;
}

/** Path of k6; builds it where Go is, since Debian has no package of it. */
export function findK6(): string {
  if (hasCommand("k6")) return "k6";
  if (!hasCommand("go")) {
    throw new Error("k6 is missing, and Go to build it: see https://grafana.com/docs/k6");
  }
  const folder = execFileSync("go", ["env", "GOPATH"], { encoding: "utf8" }).trim();
  const built = join(folder, "bin/k6");
  if (!existsSync(built)) {
    logLine("http: building k6, some minutes");
    execFileSync("go", ["install", "go.k6.io/k6@latest"], { stdio: "inherit" });
  }
  return built;
}

interface Metric {
  readonly values: Readonly<Record<string, number>>;
  readonly thresholds?: Readonly<Record<string, { readonly ok: boolean }>>;
}

/** Runs k6/steps.js with these variables, on processor `cpu` if there is one to spare. */
export async function runStep(
  k6: string,
  variables: Readonly<Record<string, string | number>>,
  cpu: number | undefined,
): Promise<Figures> {
  const given = Object.entries(variables).flatMap(([key, value]) => ["-e", `${key}=${value}`]);
  const quiet = ["--quiet", "--no-usage-report", "--log-output=stderr"];
  const command = pinned([k6, "run", ...quiet, ...given, SCRIPT], cpu);
  const child = spawn(command[0]!, command.slice(1), { stdio: ["ignore", "pipe", "inherit"] });
  let text = "";
  let cpuMs = 0;
  child.stdout.setEncoding("utf8").on("data", (part: string) => {
    text += part;
    // It prints when all is done, and ends afterwards.
    cpuMs = cpuMsOfAll(child.pid!);
  });
  const code = await new Promise<number | null>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", resolve);
  });
  // 99: a threshold was missed, which is a result.
  if (code !== 0 && code !== 99) throw new Error(`k6 ended with ${code}`);
  return figuresOf(JSON.parse(text) as Readonly<Record<string, Metric>>, cpuMs);
}

/**
 * Processor time of a process with its threads that have ended, as compilers and those of Go do;
 * proc_pid_stat(5).
 */
export function cpuMsOfAll(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
  // utime and stime, in hundredths of a second.
  return (Number(fields[11]) + Number(fields[12])) * 10;
}

export function figuresOf(metrics: Readonly<Record<string, Metric>>, k6Ms: number): Figures {
  const value = (metric: string, key: string): number => metrics[metric]?.values[key] ?? 0;
  const time =
    metrics["grpc_req_duration"] === undefined ? "http_req_duration" : "grpc_req_duration";
  const [sent, dropped] = [value("iterations", "count"), value("dropped_iterations", "count")];
  return {
    perSec: value("iterations", "rate"),
    dropped: dropped / Math.max(1, sent + dropped),
    failed: 1 - value("checks", "rate"),
    p50: value(time, "med"),
    p95: value(time, "p(95)"),
    p99: value(time, "p(99)"),
    k6Micros: (k6Ms * 1000) / Math.max(1, sent),
    met: Object.values(metrics).every(({ thresholds = {} }) =>
      Object.values(thresholds).every(({ ok }) => ok),
    ),
  };
}
