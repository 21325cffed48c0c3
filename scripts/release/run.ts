// SPDX-License-Identifier: Apache-2.0
/** Runs the tools that make packages. */
import { spawnSync } from "node:child_process";
import { delimiter, dirname } from "node:path";
import { ROOT } from "../native/cmake.ts";

/** Gives what a program writes to stdout, and throws its output if it fails. It finds this Node.js first. */
export function run(program: string, args: readonly string[], cwd = ROOT): string {
  const PATH = [dirname(process.execPath), process.env["PATH"] ?? ""].join(delimiter);
  const env = { ...process.env, PATH, NO_COLOR: "1" };
  const { status, stdout, stderr, error } = spawnSync(program, args, {
    cwd,
    env,
    encoding: "utf8",
    maxBuffer: 2 ** 26,
  });

  if (status !== 0)
    throw new Error(
      `${program} ${args.join(" ")} failed\n${error?.message ?? `${stdout}${stderr}`}`,
    );
  return stdout;
}
