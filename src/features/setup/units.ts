// SPDX-License-Identifier: Apache-2.0
/**
 * The files for systemd that the Debian package and `azimuth init` install. Both get them from here, so
 * they differ only in the place of the program.
 *
 * The units in deploy/ work as they are for a program in /opt/azimuth, on a machine without a user for it.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export interface ProgramPlace {
  /** The command that runs `azimuth`, as a list of words. */
  readonly command: readonly string[];
  /** The folder that has README.md and docs/. */
  readonly manualFolder: string;
}

export interface SystemdFile {
  /** Below /lib/systemd or /etc/systemd. */
  readonly path: string;
  readonly text: string;
  readonly mode: number;
}

const COMMAND = "/usr/bin/env node /opt/azimuth/bin/azimuth.mjs";

/** `root` is the folder that has deploy/. */
export function listSystemdFiles(root: string, place: ProgramPlace): SystemdFile[] {
  const read = (name: string): string => readFileSync(join(root, "deploy", name), "utf8");
  const makeUnit = (name: string, adapt = (text: string) => text): SystemdFile => ({
    path: `system/${name}`,
    text: placeProgram(adapt(read(name)), place),
    mode: 0o644,
  });

  return [
    makeUnit("azimuth.service", usePermanentUser),
    makeUnit("azimuth-announce.service", (text) => omitBirdGroup(usePermanentUser(text))),
    makeUnit("azimuth-agent.service"),
    { path: "system-generators/azimuth-generator", text: read("azimuth-generator"), mode: 0o755 },
  ];
}

/** Commands that run as this user can use the state folder and its control socket. */
function usePermanentUser(unit: string): string {
  const user = "User=azimuth\nGroup=azimuth\nStateDirectoryMode=0700\n";
  return unit.replace(/^DynamicUser=yes\n(User=azimuth\n)?/m, user);
}

/** A missing group would keep the unit from starting. The generator adds it where it exists. */
function omitBirdGroup(unit: string): string {
  return unit.replace(/^#.*\nSupplementaryGroups=bird\n/m, "");
}

function placeProgram(unit: string, { command, manualFolder }: ProgramPlace): string {
  const escapePercent = (text: string): string => text.replaceAll("%", "%%");
  const words = command.map((word) => (/^[\w/.-]+$/.test(word) ? word : JSON.stringify(word)));

  return unit
    .replace("WorkingDirectory=/opt/azimuth", "WorkingDirectory=/var/lib/azimuth")
    .replace("file:///opt/azimuth", () => escapePercent(`file://${encodeURI(manualFolder)}`))
    .replaceAll(COMMAND, () => escapePercent(words.join(" ")));
}
