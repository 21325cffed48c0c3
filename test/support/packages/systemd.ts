// SPDX-License-Identifier: Apache-2.0
/** The real systemd-notify, with a receiver in the place of systemd. */
import { spawn, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import type { NativeAddon } from "../../../src/runtime/dataplane/native-addon.ts";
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
    count = [len(fds)] if text.startswith(b"FDSTORE=") else []
    print(text.decode().replace("\\n", " "), *count, flush=True)
`;

export interface Notices {
  /** For NOTIFY_SOCKET. */
  readonly path: string;
  /** The received messages. One that stores descriptors ends with their number. */
  all(): readonly string[];
  /** The same, without those of the descriptor store. */
  said(): readonly string[];
  /** Stops the receiver, and fills its queue. Returns a function that lets it go on. */
  clog(addon: NativeAddon): Promise<() => void>;
}

/** A socket in the place of systemd. */
export async function receiveNotices(t: TestContext): Promise<Notices> {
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
  const all = () => text.split("\n").filter((line) => !/^(BARRIER=1|OTHER=1)?$/.test(line));
  return {
    path,
    all,
    said: () => all().filter((line) => !line.startsWith("FDSTORE")),
    async clog(addon) {
      child.kill("SIGSTOP");
      await until("it has stopped", () =>
        / T /.test(readFileSync(`/proc/${child.pid}/stat`, "latin1")),
      );
      while (addon.sendNotice(path, "OTHER=1", new Int32Array()) === 0);
      return () => void child.kill("SIGCONT");
    },
  };
}
