// SPDX-License-Identifier: Apache-2.0
/** The output of backup, restore and recovery. */
import { listText } from "../../base/common/list-text.ts";
import type { RecoveryPlan } from "../../cluster/raft/recover.ts";
import type { VerbContext } from "../../runtime/terminal/context.ts";
import { printable } from "../../runtime/terminal/table.ts";
import type { Access } from "./access.ts";
import type { BackupReport } from "./backup.ts";
import type { RestoreReport } from "./restore.ts";

const NAMED_MAX = 20;

const count = (number: number, noun: string): string =>
  `${number} ${noun}${number === 1 ? "" : "s"}`;

const linesText = (lines: readonly (string | false)[]): string =>
  lines.map((line) => (line === false ? "" : `${printable(line)}\n`)).join("");

export function printWarnings({ terminal }: VerbContext, warnings: readonly string[]): void {
  for (const one of warnings) terminal.err(`azimuth: ${printable(one)}\n`);
}

export function backupText({ file, files, octets, lacking }: BackupReport): string {
  return linesText([
    `${file} has ${count(files, "file")} in ${octets} bytes. It contains secrets.`,
    lacking.length > 0 && `It lacks ${listText(lacking, NAMED_MAX)}, which the server needs.`,
  ]);
}

const NEXT_STEPS = {
  single: "Start the server.",
  follower: "Start the server. It gets later changes from the cluster.",
  member:
    "Start the server. It gets later changes from its cluster; if that is lost, run `azimuth fleet recover`.",
} as const;

export function restoreText(report: RestoreReport, isDryRun: boolean): string {
  const { name, madeAt, config, stateFolder, files, replaced, raised, role } = report;
  const what = `The backup of ${name} from ${madeAt}`;
  const where = `${count(files, "file")} for ${config} and ${stateFolder}`;
  if (isDryRun)
    return linesText([`${what} is complete. It would write ${where}.`, ...report.moved]);
  return linesText([
    `${what} is restored: ${where}.`,
    replaced !== null && `The replaced files are in ${replaced}.`,
    raised > 0 && `The serial is raised in ${count(raised, "zone")}.`,
    ...report.moved,
    ...listAccessLines(report),
    role !== null && NEXT_STEPS[role],
    report.lacking.length > 0 && `The server still needs ${listText(report.lacking, NAMED_MAX)}.`,
  ]);
}

function listAccessLines({ tokens, joinTokens }: Access): readonly (string | false)[] {
  const names = tokens.map(({ name, role }) => `${name} (${role})`).join(", ");
  return [
    names !== "" &&
      `Valid API tokens: ${names}. If one was revoked since, repeat \`azimuth token revoke\`.`,
    joinTokens > 0 && `Valid join tokens: ${joinTokens}. \`azimuth invite --revoke\` revokes them.`,
  ];
}

const namesOf = ({ lost }: RecoveryPlan): string => lost.map(({ name }) => name).join(", ");

export function planText(plan: RecoveryPlan, raised: number): string {
  const { name, revision, lost } = plan;
  return linesText([
    `${name} begins a new cluster with its history, records and drains.`,
    lost.length > 0 &&
      `These servers are removed, and changes that only they have are lost: ${namesOf(plan)}.`,
    revision > 0 && `The configuration in force becomes revision ${revision}.`,
    raised > 0 && `The serial is raised in ${count(raised, "zone")}.`,
  ]);
}

export function recoveredText({ name, lost, followers }: RecoveryPlan, access: Access): string {
  return linesText([
    `${name} accepts changes again.`,
    followers !== undefined &&
      `Known followers: ${listText(followers, NAMED_MAX) || "none"}. Any other that joined by token has to join again.`,
    Boolean(followers?.length) &&
      `If ${name} has a new address, run \`azimuth move ADDRESS --of ${name}\` on each follower.`,
    ...listAccessLines(access),
    lost.length > 0 &&
      "To add a former voter, move the folder `cluster` out of its state folder. Then use `azimuth invite`, or `azimuth fleet add` with your own certificates.",
  ]);
}
