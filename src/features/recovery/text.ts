// SPDX-License-Identifier: Apache-2.0
/** Formats the output of `azimuth backup`, `azimuth restore` and `azimuth fleet recover`. */
import { listText } from "../../base/common/list-text.ts";
import type { RecoveryPlan } from "../../cluster/raft/recover.ts";
import type { VerbContext } from "../../runtime/terminal/context.ts";
import { printable } from "../../runtime/terminal/table.ts";
import type { Access } from "./access.ts";
import type { BackupReport } from "./backup.ts";
import type { RestoreReport } from "./restore.ts";

const NAMED_MAX = 20;

const formatCount = (number: number, noun: string): string =>
  `${number} ${noun}${number === 1 ? "" : "s"}`;

const joinLines = (lines: readonly (string | false)[]): string =>
  lines.map((line) => (line === false ? "" : `${printable(line)}\n`)).join("");

export function printWarnings({ terminal }: VerbContext, warnings: readonly string[]): void {
  for (const warning of warnings) terminal.err(`azimuth: ${printable(warning)}\n`);
}

export function formatBackupReport({ file, files, octets, lacking }: BackupReport): string {
  return joinLines([
    `${file} has ${formatCount(files, "file")} in ${octets} bytes. It contains secrets.`,
    lacking.length > 0 && `It lacks ${listText(lacking, NAMED_MAX)}, which the server needs.`,
  ]);
}

const NEXT_STEPS = {
  single: "Start the server.",
  follower: "Start the server. It gets later changes from the cluster.",
  member:
    "Start the server. It gets later changes from its cluster; if that is lost, run `azimuth fleet recover`.",
} as const;

export function formatRestoreReport(report: RestoreReport, isDryRun: boolean): string {
  const { name, madeAt, config, stateFolder, files, replaced, raised, role } = report;
  const backupName = `The backup of ${name} from ${madeAt}`;
  const destination = `${formatCount(files, "file")} for ${config} and ${stateFolder}`;
  if (isDryRun)
    return joinLines([
      `${backupName} is complete. It would write ${destination}.`,
      ...report.moved,
    ]);

  return joinLines([
    `${backupName} is restored: ${destination}.`,
    replaced !== null && `The replaced files are in ${replaced}.`,
    raised > 0 && `The serial is raised in ${formatCount(raised, "zone")}.`,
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

const joinLostNames = ({ lost }: RecoveryPlan): string => lost.map(({ name }) => name).join(", ");

export function formatRecoveryPlan(plan: RecoveryPlan, raised: number): string {
  const { name, revision, lost } = plan;
  return joinLines([
    `${name} begins a new cluster with its history, records and drains.`,
    lost.length > 0 &&
      `These servers are removed, and changes that only they have are lost: ${joinLostNames(plan)}.`,
    revision > 0 && `The configuration in force becomes revision ${revision}.`,
    raised > 0 && `The serial is raised in ${formatCount(raised, "zone")}.`,
  ]);
}

export function formatRecoveryResult(
  { name, lost, followers }: RecoveryPlan,
  access: Access,
): string {
  return joinLines([
    `${name} accepts changes again.`,
    `Known followers: ${listText(followers, NAMED_MAX) || "none"}. Any other that joined by token has to join again.`,
    followers.length > 0 &&
      `If ${name} has a new address, run \`azimuth move ADDRESS --of ${name}\` on each follower.`,
    ...listAccessLines(access),
    lost.length > 0 &&
      "To add a former voter, move the folder `cluster` out of its state folder. Then use `azimuth invite`, or `azimuth fleet add` with your own certificates.",
  ]);
}
