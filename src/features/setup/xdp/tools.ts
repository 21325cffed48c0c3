// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the programs that show the network settings of this machine, such as ip, nft and ethtool.
 * None of the calls changes anything.
 */
import { spawnSync } from "node:child_process";

/** A firewall may have long lists of addresses. */
const OUTPUT_SIZE_MAX = 256 * 2 ** 20;

/** Returns the program's output, or null if it is not installed. Throws if it fails. */
export function readTool(command: string, ...words: readonly string[]): string | null {
  // Only root has these folders in its path on Debian.
  const env = { ...process.env, LC_ALL: "C", PATH: `${process.env["PATH"]}:/usr/sbin:/sbin` };
  const { error, status, stdout, stderr } = spawnSync(command, words, {
    encoding: "utf8",
    env,
    maxBuffer: OUTPUT_SIZE_MAX,
  });
  if ((error as NodeJS.ErrnoException | undefined)?.code === "ENOENT") return null;
  if (status === 0) return stdout;

  const reason = error?.message ?? stderr.trim().split("\n").at(-1);
  throw new Error(`\`${[command, ...words].join(" ")}\` has failed: ${reason}`);
}

export function readIp<T>(...words: readonly string[]): readonly T[] {
  const text = readTool("ip", "-json", ...words);
  if (text === null) throw new Error("setting up XDP needs the program ip: install iproute2");
  return JSON.parse(text || "[]");
}
