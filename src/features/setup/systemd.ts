// SPDX-License-Identifier: Apache-2.0
/**
 * Installs and controls the systemd services of the server and the agent, and creates their user.
 * With the Debian package, the units and the user exist already.
 */

import { execFileSync, spawnSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  existsSync,
  lstatSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { KEYS_FOLDER } from "../../base/system/credentials.ts";
import { makeFolder } from "../../base/system/folder.ts";
import type { Actions } from "../../runtime/terminal/actions.ts";
import { raiseBufferLimit } from "./socket-buffers.ts";
import { listSystemdFiles, type SystemdFile } from "./units.ts";

export const SYSTEM_CONFIG = "/etc/azimuth/azimuth.yaml";
export const AGENT_CONFIG = "/etc/azimuth/agent.yaml";
export const SYSTEM_STATE = "/var/lib/azimuth";
const UNIT = "azimuth.service";
const AGENT_UNIT = "azimuth-agent.service";
const USER = "azimuth";
const SYSTEMD_FOLDER = "/etc/systemd";

export const canUseSystemd = (): boolean =>
  process.geteuid?.() === 0 && existsSync("/run/systemd/system");

const run = (command: string, ...words: string[]): string =>
  execFileSync(command, words, { encoding: "utf8", stdio: "pipe" });

const succeeds = (command: string, ...words: string[]): boolean =>
  spawnSync(command, words).status === 0;

export function ensureServiceUser(): { readonly uid: number; readonly gid: number } {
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

/** The command line prints an error that has a `code` as one line. */
function refuse(text: string): never {
  throw Object.assign(new Error(text), { code: "NO_SERVICE" });
}

/** Returns the systemd files for this program. Throws if the service could not read the program. */
export function planUnits({ node, script }: Actions["program"]): SystemdFile[] {
  const launcher = realpathSync(script);
  const unreadablePath = [launcher, node].find((path) => /^\/(home|root|tmp)\//.test(path));
  if (unreadablePath !== undefined)
    refuse(
      `a service cannot read ${unreadablePath}, because systemd hides /home, /root and /tmp from it: install it below /opt or /usr, or use --start background with init or join`,
    );

  const root = dirname(dirname(launcher));
  return listSystemdFiles(root, { command: [node, launcher], manualFolder: root });
}

export const hasUnit = (): boolean => succeeds("systemctl", "cat", UNIT);

const readProperty = (name: string): string =>
  run("systemctl", "show", "--value", `--property=${name}`, UNIT).trim();

/** `azimuth install-service`. Returns a line for each file that it has written. */
export function installService(program: Actions["program"]): string[] {
  if (!canUseSystemd()) refuse("installing the service needs root and systemd");

  // FragmentPath is systemd's name for the file of the unit.
  const unitPath = readProperty("FragmentPath");
  if (/^(\/usr)?\/lib\//.test(unitPath))
    refuse(
      `${unitPath} belongs to a package, which keeps it up to date: there is nothing to install`,
    );
  if (readProperty("DynamicUser") === "yes")
    refuse(`${unitPath} uses DynamicUser: replace it by hand with deploy/${UNIT}`);

  return [...installFiles(planUnits(program)), ...raiseBufferLimit()];
}

function installFiles(files: readonly SystemdFile[]): string[] {
  const { uid, gid } = ensureServiceUser();
  makeConfigFolder();
  makeFolder(KEYS_FOLDER, 0o700);
  if (!existsSync(SYSTEM_STATE)) {
    makeFolder(SYSTEM_STATE, 0o700);
    chownSync(SYSTEM_STATE, uid, gid);
  }

  const lines = files.flatMap((file) => writeSystemdFile(file).lines);
  run("systemctl", "daemon-reload");
  return lines;
}

/**
 * Creates the folder of the configuration, and makes it readable. Under a strict umask the service
 * could not read it otherwise.
 */
function makeConfigFolder(): void {
  const folder = dirname(SYSTEM_CONFIG);
  makeFolder(folder, 0o755);

  const { uid, gid, mode } = statSync(folder);
  // 0o055 lets the group and others read and enter the folder.
  if (uid === 0 && gid === 0) chmodSync(folder, mode | 0o055);
}

function writeSystemdFile({ path, text, mode }: SystemdFile): {
  readonly isWritten: boolean;
  readonly lines: string[];
} {
  const file = join(SYSTEMD_FOLDER, path);
  const existing = lstatSync(file, { throwIfNoEntry: false });
  if (existing?.isSymbolicLink())
    return { isWritten: false, lines: [`Left ${file} as it is: it is masked, or a link.`] };
  if (existing && readFileSync(file, "utf8") === text) return { isWritten: false, lines: [] };

  // It may have the operator's edits. systemd ignores names that end in a tilde.
  if (existing) renameSync(file, `${file}~`);
  makeFolder(dirname(file), 0o755);
  writeFileSync(file, text);
  chmodSync(file, mode);

  const line = existing ? `Replaced ${file}; the old one is ${file}~.` : `Wrote ${file}.`;
  return { isWritten: true, lines: [line] };
}

/**
 * Installs a drop-in, which takes effect at the next start of the service. Returns false if the
 * service has it already, or if the operator has put a link in its place.
 */
export function addDropIn(dropIn: SystemdFile): boolean {
  const { isWritten } = writeSystemdFile(dropIn);
  if (isWritten) run("systemctl", "daemon-reload");
  return isWritten;
}

export function removeDropIn({ path }: SystemdFile): void {
  rmSync(join(SYSTEMD_FOLDER, path), { force: true });
  run("systemctl", "daemon-reload");
}

/**
 * Enables and restarts the service without waiting, because systemd would retry a failing server
 * for ever.
 */
export function startService(program: Actions["program"]): void {
  if (!hasUnit()) {
    installFiles(planUnits(program).filter(({ path }) => !existsSync(join(SYSTEMD_FOLDER, path))));
    raiseBufferLimit();
  }

  run("systemctl", "enable", UNIT);
  run("systemctl", "restart", "--no-block", UNIT);
}

/**
 * Whether systemd can pass a folder of keys to a service as credentials (deploy/azimuth-generator).
 */
const hasCredentials = (): boolean => Number(/\d+/.exec(run("systemctl", "--version"))) >= 251;

/** Returns the path under which the agent's service finds a file of the keys folder. */
export function findAgentKeyPath(name: string): string {
  return hasCredentials() ? `/run/credentials/${AGENT_UNIT}/keys_${name}` : join(KEYS_FOLDER, name);
}

export function startAgentService(program: Actions["program"], keyFile: string): void {
  if (!succeeds("systemctl", "cat", AGENT_UNIT))
    installFiles(planUnits(program).filter(({ path }) => !existsSync(join(SYSTEMD_FOLDER, path))));
  makeConfigFolder();

  // Without credentials the agent reads the key itself, so its group gets the right to.
  if (!hasCredentials()) {
    const { gid } = ensureServiceUser();
    for (const [path, mode] of [[KEYS_FOLDER, 0o750] as const, [keyFile, 0o640] as const]) {
      chownSync(path, 0, gid);
      chmodSync(path, mode);
    }
  }
  run("systemctl", "enable", AGENT_UNIT);
  // This restart waits, so that an earlier process cannot answer in place of the new one.
  run("systemctl", "restart", AGENT_UNIT);
}

export function isServiceProcess(pid: number): boolean {
  try {
    return readFileSync(`/proc/${pid}/cgroup`, "utf8").includes(`:/system.slice/${UNIT}\n`);
  } catch {
    return false;
  }
}

/**
 * Keeps systemd from restarting a server that has ended. Returns false if systemd will restart it
 * anyway, as an operator's own unit may.
 */
export function keepServiceStopped(): boolean {
  if (succeeds("systemctl", "--no-ask-password", "stop", UNIT)) return true;

  // Without the right to stop the service, its unit decides: does it restart after exit code 0?
  const unit = spawnSync("systemctl", ["cat", UNIT], { encoding: "utf8" }).stdout ?? "";
  return !/^Restart=always$/m.test(unit) || /^RestartPreventExitStatus=0$/m.test(unit);
}

/** Also disables the service, so that it does not start at the next boot. */
export const stopService = (): void => void run("systemctl", "disable", "--now", UNIT);
