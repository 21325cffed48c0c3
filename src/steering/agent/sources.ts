// SPDX-License-Identifier: Apache-2.0
/**
 * Reads a number from a source that the operator has configured: a file, the output of a command, a
 * page of metrics.
 *
 * Each source has a deadline and a maximum size. Text that is not a number is an error with a
 * reason. It is never guessed: `12 requests` could mean anything.
 */

import { closeSync, openSync, readSync } from "node:fs";
import { parseSelector, sumSeries } from "../../base/common/prometheus.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { readBody, sendRequest } from "../../base/system/http-client.ts";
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
  const signal = AbortSignal.timeout(SOURCE_TIMEOUT_MS);
  const headers = { "accept-encoding": "identity", "user-agent": "azimuth-agent" };

  try {
    const response = await sendRequest({ url: new URL(url), headers, signal });
    if (response.statusCode !== 200) {
      response.destroy();
      throw new Error(`status ${response.statusCode}`);
    }
    const page = await readBody(response, sizeMax, `the page has more than ${sizeMax} bytes`);
    // An abort looks like the normal end of a body without a length.
    signal.throwIfAborted();
    return page.toString("utf8");
  } catch (error) {
    throw signal.aborted ? new Error("no answer in time") : error;
  }
}
