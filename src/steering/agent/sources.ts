// SPDX-License-Identifier: Apache-2.0
/**
 * Reads a number from a source that the operator has configured: a file, the output of a command, a
 * page of metrics.
 *
 * Each source has a deadline and a maximum size. Text that is not a number is an error with a
 * reason. It is never guessed: `12 requests` could mean anything.
 */
import { closeSync, openSync, readSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { parseSelector, sumSeries } from "../../base/common/prometheus.ts";
import { reasonOf } from "../../base/common/reason.ts";
import type { Source } from "./options.ts";

const SOURCE_TIMEOUT_MS = 2000;
const PAGE_SIZE_MAX = 4 * 1024 * 1024;
const TEXT_SIZE_MAX = 4096;

/** Never rejects. */
export async function readSource(source: Source): Promise<number | Error> {
  try {
    switch (source.kind) {
      case "constant":
        return source.value;
      case "file":
        return parseNumber(readStart(source.file));
      case "command":
        return parseNumber(await runShellCommand(source.command));
      case "metric":
        return extractMetric(await readPage(source.url), source.metric);
    }
  } catch (error) {
    return new Error(reasonOf(error));
  }
}

function parseNumber(text: string): number | Error {
  const trimmed = text.trim();
  const value = /^\+?[\d.]/.test(trimmed) ? Number(trimmed) : Number.NaN;
  return Number.isFinite(value) ? value : new Error("the text must be a single number, 0 or more");
}

function extractMetric(page: string, metric: string): number | Error {
  const sum = sumSeries(page, parseSelector(metric)!);
  if (sum === null) return new Error(`the page has no metric ${metric}`);
  return Number.isFinite(sum.value) && sum.value >= 0
    ? sum.value
    : new Error(`${metric} is not a positive number`);
}

/** The first octets of a file. */
function readStart(file: string): string {
  const fd = openSync(file, "r");
  try {
    const octets = Buffer.alloc(TEXT_SIZE_MAX);
    return octets.toString("utf8", 0, readSync(fd, octets, 0, octets.length, null));
  } finally {
    closeSync(fd);
  }
}

/** Runs a shell command and returns its output. Rejects if it fails or takes too long. */
export async function runShellCommand(
  command: string,
  extraEnv: Readonly<Record<string, string>> = {},
  timeoutMs = SOURCE_TIMEOUT_MS,
): Promise<string> {
  const { execFile } = process.getBuiltinModule("node:child_process");
  const execOptions = {
    ...({ timeout: timeoutMs, killSignal: "SIGKILL", maxBuffer: TEXT_SIZE_MAX } as const),
    env: { ...process.env, ...extraEnv },
  };
  return new Promise((resolve, reject) => {
    execFile("/bin/sh", ["-c", command], execOptions, (error, stdout) => {
      if (error === null) resolve(stdout);
      else if (error.killed === true) reject(new Error("the command took too long"));
      else reject(new Error(`the command exited with ${error.code ?? error.signal}`));
    });
  });
}

/**
 * Fetches the body of a page. Rejects if the status is not 200, or the page is too large or too
 * late.
 */
export async function readPage(url: string, sizeMax = PAGE_SIZE_MAX): Promise<string> {
  // Loaded without `import` to save memory; see server.ts.
  const httpGet = process.getBuiltinModule(
    url.startsWith("https:") ? "node:https" : "node:http",
  ).get;
  return new Promise((resolve, reject) => {
    const onResponse = (response: IncomingMessage): void => {
      const chunks: Buffer[] = [];
      let size = 0;
      const refuse = (reason: string): void => {
        reject(new Error(reason));
        request.destroy();
      };

      response.on("error", reject);
      response.on("data", (chunk: Buffer) => {
        size += chunk.length;
        if (size > sizeMax) refuse(`the page has more than ${sizeMax} bytes`);
        else chunks.push(chunk);
      });
      response.on("end", () => resolve(Buffer.concat(chunks).toString("utf8")));
      if (response.statusCode !== 200) refuse(`status ${response.statusCode}`);
    };

    const signal = AbortSignal.timeout(SOURCE_TIMEOUT_MS);
    const headers = { "accept-encoding": "identity", "user-agent": "azimuth-agent" };
    const request = httpGet(url, { agent: false, headers, signal }, onResponse);
    request.on("error", (error) => {
      reject(error.name === "AbortError" ? new Error("no answer in time") : error);
    });
  });
}
