// SPDX-License-Identifier: Apache-2.0
/**
 * Prepares the list of a cluster's servers for the API. It adds each server's progress with the
 * latest revision, and filters and pages the followers, of which there may be hundreds.
 */
import type { ClusterDocument } from "../../state/revision/documents.ts";
import type { FollowerDocument } from "../../state/revision/followers.ts";
import { assessRevisionProgress } from "../../state/revision/progress.ts";
import { listClusterWideWarnings } from "./served-text.ts";

export interface FleetQuery {
  readonly find: string;
  /** Without it, all followers are returned in their original order. */
  readonly limit?: number | undefined;
  /** The sort key of the last follower on the previous page. */
  readonly cursor: string;
}

const ABSENT_RANK = 1;

/** Followers that need attention get a low rank, and are listed first. */
function rankFollower({
  progress,
  differs = [],
  reasons,
  report,
  store,
}: FollowerDocument): number {
  if (progress === "refuses") return 0;
  if (differs.length > 0) return 2;
  if (progress === "pending" || store?.isShared === false) return 3;
  const notes = [reasons, report?.warnings, report?.localForced, report?.serials];
  return notes.some((list) => list?.length) ? 4 : 5;
}

export function buildFleetPage(cluster: ClusterDocument, query: FleetQuery): ClusterDocument {
  const { revision, subscribers, absentSubscribers } = cluster;
  const withProgress = <T extends Parameters<typeof assessRevisionProgress>[0]>(server: T) => ({
    ...server,
    progress: assessRevisionProgress(server, revision),
  });
  const present = (subscribers ?? []).map(withProgress);
  const absent = absentSubscribers ?? [];

  const find = query.find.toLowerCase();
  const rows = [
    ...present.map((follower) => ({ follower, key: `${rankFollower(follower)} ${follower.name}` })),
    ...absent.map((follower) => ({ follower, key: `${ABSENT_RANK} ${follower.name}` })),
  ].filter(
    ({ follower, key }) =>
      key > query.cursor && `${follower.name}\n${follower.follows}`.toLowerCase().includes(find),
  );
  if (query.limit !== undefined) rows.sort((a, b) => (a.key < b.key ? -1 : 1));

  const page = rows.slice(0, query.limit);
  const shown = page.map(({ follower }) => follower);
  return {
    ...cluster,
    members: cluster.members.map(withProgress),
    ...(subscribers && { subscribers: shown.filter((follower) => "progress" in follower) }),
    ...(absentSubscribers && {
      absentSubscribers: shown.filter((follower) => "seenAt" in follower),
    }),
    warnings: listClusterWideWarnings(cluster),
    followers: {
      connected: present.length,
      serving: present.filter(({ progress }) => progress === "serves").length,
      absent: absent.length,
      next: page.length < rows.length ? page.at(-1)!.key : "",
    },
  };
}
