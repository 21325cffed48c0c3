// SPDX-License-Identifier: Apache-2.0
/** The real systemd-notify, with a receiver in the place of systemd. */
import { spawn, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { until } from "../daemon.ts";

const has = (command: string): boolean => spawnSync(command, ["--version"]).status === 0;
const missing = ["systemd-notify", "python3"].filter((command) => !has(command));
/** Why tests with it are skipped, or false. */
export const skipSystemd = missing.length > 0 && `${missing.join(" and ")} missing`;

/** Prints each datagram, and answers the barrier that systemd-notify waits for by closing it. */
const RECEIVER = `
import os, socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1])
while True:
    text, fds, *_ = socket.recv_fds(s, 4096, 253)
    for fd in fds: os.close(fd)
    print(text.decode().replace("\\n", " "), flush=True)
`;

/** A socket in the place of systemd; `path` goes into NOTIFY_SOCKET, `said` gives what came, but for stored descriptors. */
export async function receiveNotices(
  t: TestContext,
): Promise<{ readonly path: string; said(): readonly string[] }> {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-notify-"));
  const path = join(folder, "notify");
  const child = spawn("python3", ["-c", RECEIVER, path], { stdio: ["ignore", "pipe", "inherit"] });
  let text = "";
  child.stdout.on("data", (part) => {
    text += String(part);
  });
  t.after(() => {
    child.kill("SIGKILL");
    rmSync(folder, { recursive: true });
  });
  await until("the socket is there", () => existsSync(path));
  return {
    path,
    said: () => text.split("\n").filter((line) => !/^(BARRIER=1|FDSTORE.*)?$/.test(line)),
  };
}
