// SPDX-License-Identifier: Apache-2.0
/** The servers of a cluster for the API: how far each one is, and hundreds of followers in parts. */
import type { ClusterDocument } from "../../state/revision/documents.ts";
import type { FollowerDocument } from "../../state/revision/followers.ts";
import { progressOf } from "../../state/revision/progress.ts";
import { commonWarningLines } from "./served-text.ts";

export interface FleetQuery {
  readonly find: string;
  /** Not given: all, in their own order. */
  readonly limit?: number | undefined;
  readonly cursor: string;
}

const ABSENT_RANK = 1;

/** Low for those that need attention. */
function rankOf({ progress, differs = [], reasons, report, store }: FollowerDocument): number {
  if (progress === "refuses") return 0;
  if (differs.length > 0) return 2;
  if (progress === "pending" || store?.isShared === false) return 3;
  const notes = [reasons, report?.warnings, report?.localForced, report?.serials];
  return notes.some((list) => list?.length) ? 4 : 5;
}

export function fleetPage(cluster: ClusterDocument, query: FleetQuery): ClusterDocument {
  const { revision, subscribers, absentSubscribers } = cluster;
  const judged = <T extends Parameters<typeof progressOf>[0]>(one: T) => ({
    ...one,
    progress: progressOf(one, revision),
  });
  const [present, absent] = [(subscribers ?? []).map(judged), absentSubscribers ?? []];
  const find = query.find.toLowerCase();
  const rows = [
    ...present.map((one) => ({ one, key: `${rankOf(one)} ${one.name}` })),
    ...absent.map((one) => ({ one, key: `${ABSENT_RANK} ${one.name}` })),
  ].filter(
    ({ one, key }) =>
      key > query.cursor && `${one.name}\n${one.follows}`.toLowerCase().includes(find),
  );
  if (query.limit !== undefined) rows.sort((a, b) => (a.key < b.key ? -1 : 1));
  const part = rows.slice(0, query.limit);
  const shown = part.map(({ one }) => one);
  return {
    ...cluster,
    members: cluster.members.map(judged),
    ...(subscribers && { subscribers: shown.filter((one) => "progress" in one) }),
    ...(absentSubscribers && { absentSubscribers: shown.filter((one) => "seenAt" in one) }),
    warnings: commonWarningLines(cluster),
    followers: {
      connected: present.length,
      serving: present.filter(({ progress }) => progress === "serves").length,
      absent: absent.length,
      next: part.length < rows.length ? part.at(-1)!.key : "",
    },
  };
}
