// SPDX-License-Identifier: Apache-2.0
/** The examples as their readers start them: by a script of package.json, with the ports of their pages. */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { claimAddresses } from "../../src/runtime/threads/claim.ts";

const ROOT = join(import.meta.dirname, "../..");

/** Starts what `npm run <script>` starts, without npm, so that a signal reaches it. */
export function runScript(script: string) {
  const manifest = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  const [, ...args] = (manifest.scripts[script] as string).split(" ");
  const child = spawn(process.execPath, args, { cwd: ROOT, stdio: ["pipe", "pipe", "pipe"] });
  let text = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk) => {
      text += chunk;
    });
  }
  const ended = new Promise<number | null>((resolve) => child.on("close", resolve));
  return { child, said: () => text, ended };
}

/** The ports are fixed, so that pages can name them: a machine that uses them cannot run an example. */
export async function portInUse(ports: readonly number[]): Promise<string | false> {
  try {
    await claimAddresses(ports.map((port) => ({ host: "127.0.0.1", port, family: 4 })));
    return false;
  } catch (error) {
    return `the example cannot run here: ${(error as Error).message}`;
  }
}
