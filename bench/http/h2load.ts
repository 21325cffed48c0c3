// SPDX-License-Identifier: Apache-2.0
/**
 * h2load of nghttp2: asks as fast as it is answered, for a small part of the processor time that k6 needs.
 * It checks the status of an answer only.
 */
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { hasCommand } from "../kit.ts";
import { pinned } from "../server.ts";

export interface Top {
  /** Answers with status 2xx, per second. */
  readonly perSec: number;
  readonly answers: number;
  /** Requests without an answer, or with another status. */
  readonly failed: number;
}

/** On an overloaded machine h2load 1.52 can continue to send after a short duration has ended. */
const OVERTIME_SECS = 20;

export const hasH2load = (): boolean => hasCommand("h2load");

export interface H2loadOptions {
  /** Requests, one after the other and again from the beginning. */
  readonly urls: readonly string[];
  /** Where their list may be written. */
  readonly file: string;
  readonly protocol: "http/1.1" | "h2";
  readonly connections: number;
  readonly seconds: number;
  readonly cpu: number | undefined;
}

export async function runH2load(options: H2loadOptions): Promise<Top> {
  const { urls, file, protocol, connections, seconds, cpu } = options;
  writeFileSync(file, `${urls.join("\n")}\n`);
  const flags = [`--duration=${seconds}`, `--clients=${connections}`, `--input-file=${file}`];
  const version = protocol === "h2" ? [] : ["--h1"];
  const command = pinned(["h2load", ...version, ...flags], cpu);
  const child = spawn(command[0]!, command.slice(1), {
    stdio: ["ignore", "pipe", "inherit"],
    timeout: (seconds + OVERTIME_SECS) * 1000,
  });
  let text = "";
  child.stdout.setEncoding("utf8").on("data", (part: string) => {
    text += part;
  });
  const code = await new Promise<number | null>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", resolve);
  });
  if (code !== 0) throw new Error(`h2load ended with ${code ?? "a timeout"}`);
  return topOf(text, seconds);
}

export function topOf(text: string, seconds: number): Top {
  const number = (pattern: RegExp): number => Number(pattern.exec(text)?.[1] ?? Number.NaN);
  const answers = number(/status codes: (\d+) 2xx/);
  return { perSec: answers / seconds, answers, failed: number(/(\d+) done,/) - answers };
}
