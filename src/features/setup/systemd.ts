// SPDX-License-Identifier: Apache-2.0
/** The service: its unit and its user. The Debian package has brought both. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readFileSync, realpathSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Actions } from "../../terminal/actions.ts";

export const SYSTEM_CONFIG = "/etc/azimuth/azimuth.yaml";
export const SYSTEM_STATE = "/var/lib/azimuth";
const UNIT = "azimuth.service";
const USER = "azimuth";

export const canUseSystemd = (): boolean =>
  process.geteuid?.() === 0 && existsSync("/run/systemd/system");

const run = (command: string, ...words: string[]): string =>
  execFileSync(command, words, { encoding: "utf8", stdio: "pipe" });

const succeeds = (command: string, ...words: string[]): boolean =>
  spawnSync(command, words).status === 0;

/** It is made if the machine lacks it. */
export function serviceUser(): { readonly uid: number; readonly gid: number } {
  if (!succeeds("id", USER))
    run(
      "useradd",
      "--system",
      "--user-group",
      "--home-dir",
      SYSTEM_STATE,
      "--shell",
      "/usr/sbin/nologin",
      USER,
    );
  return { uid: Number(run("id", "-u", USER)), gid: Number(run("id", "-g", USER)) };
}

/** Throws if the service could not read the program. */
export function unitText({ node, script }: Actions["program"]): string {
  const launcher = realpathSync(script);
  const hidden = [launcher, node].find((path) => /^\/(home|root|tmp)\//.test(path));
  if (hidden !== undefined)
    throw new Error(
      `a service cannot read ${hidden}: install it below /opt or /usr, or use --start background`,
    );
  const root = dirname(dirname(launcher));
  const escaped = (text: string): string => text.replaceAll("%", "%%");
  const quoted = (path: string): string => escaped(JSON.stringify(path));
  return readFileSync(join(root, "deploy", UNIT), "utf8")
    .replace(/^DynamicUser=yes$/m, `User=${USER}\nGroup=${USER}\nStateDirectoryMode=0700`)
    .replace(/^WorkingDirectory=.*$/m, `WorkingDirectory=${SYSTEM_STATE}`)
    .replace(
      /^Documentation=.*$/m,
      () => `Documentation=file://${escaped(encodeURI(root))}/README.md`,
    )
    .replace(
      /^ExecStart=.*$/m,
      () => `ExecStart=${quoted(node)} ${quoted(launcher)} serve ${SYSTEM_CONFIG}`,
    );
}

export const hasUnit = (): boolean => succeeds("systemctl", "cat", UNIT);

/** Does not wait: systemd would try a server that fails for ever. */
export function startService(program: Actions["program"]): void {
  if (!hasUnit()) {
    writeFileSync(join("/etc/systemd/system", UNIT), unitText(program), { flag: "wx" });
    run("systemctl", "daemon-reload");
  }
  run("systemctl", "enable", UNIT);
  run("systemctl", "restart", "--no-block", UNIT);
}

export const stopService = (): void => void run("systemctl", "disable", "--now", UNIT);
