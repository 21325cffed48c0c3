// SPDX-License-Identifier: Apache-2.0
/**
 * h2load of nghttp2: asks as fast as it is answered, for a small part of the processor time that k6 needs.
 * It checks the status of an answer only.
 */
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { hasCommand } from "../support/kit.ts";
import { pinned } from "../support/server.ts";

export interface Top {
  /** Answers with status 2xx, per second. */
  readonly perSec: number;
  readonly answers: number;
  /** Requests without an answer, or with another status. */
  readonly failed: number;
}

export const hasH2load = (): boolean => hasCommand("h2load");

export interface H2loadOptions {
  /** Requests, one after the other and again from the beginning. */
  readonly urls: readonly string[];
  /** Where their list may be written. */
  readonly file: string;
  readonly protocol: "http/1.1" | "h2";
  readonly connections: number;
  /** A count and not a duration: h2load 1.52 did not stop after its duration on an overloaded machine. */
  readonly requests: number;
  readonly cpu: number | undefined;
}

export async function runH2load(options: H2loadOptions): Promise<Top> {
  const { urls, file, protocol, connections, requests, cpu } = options;
  writeFileSync(file, `${urls.join("\n")}\n`);
  const flags = [`--requests=${requests}`, `--clients=${connections}`, `--input-file=${file}`];
  const version = protocol === "h2" ? [] : ["--h1"];
  const command = pinned(["h2load", ...version, ...flags], cpu);
  const child = spawn(command[0]!, command.slice(1), {
    stdio: ["ignore", "pipe", "inherit"],
  });
  let text = "";
  child.stdout.setEncoding("utf8").on("data", (part: string) => {
    text += part;
  });
  const code = await new Promise<number | null>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", resolve);
  });
  if (code !== 0) throw new Error(`h2load ended with ${code}`);
  return topOf(text);
}

export function topOf(text: string): Top {
  const number = (pattern: RegExp): number => Number(pattern.exec(text)?.[1] ?? Number.NaN);
  const answers = number(/status codes: (\d+) 2xx/);
  const seconds =
    number(/finished in ([\d.]+)m?s/) / (/finished in [\d.]+ms/.test(text) ? 1000 : 1);
  return { perSec: answers / seconds, answers, failed: number(/(\d+) done,/) - answers };
}
