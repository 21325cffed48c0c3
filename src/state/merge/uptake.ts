// SPDX-License-Identifier: Apache-2.0
/**
 * Decides by a cluster's revisions whether configuration files have seen a change by API. The
 * "uptake" of a change is the first revision that contains it. Export numbers cannot decide this if
 * the change got into the files by hand, or by an export without a number. A "crossing" is a
 * revision that rolls back past the uptake, or forward again.
 *
 * Example: revision 5 takes a change up. Revision 6 is a rollback to 4, revision 7 an edit, and
 * revision 8 a rollback to 5. The crossings are [6, 8]. Revision 7 is later than 5, but is between
 * the crossings, so it has not seen the change.
 */
import type { Uptake } from "../../steering/resource/overlay/keys.ts";
import type { DesiredState } from "../../steering/resource/types.ts";

type Files = Pick<DesiredState, "revision" | "restores">;

/** Whether the files restore a revision from before the uptake. */
export const predatesUptake = ({ revision = 0 }: Uptake, { restores = revision }: Files): boolean =>
  restores < revision;

/**
 * Whether the uptake was rolled back at the time of the revision that these files restore. For
 * other files, or none, whether it is currently rolled back.
 */
export function isRolledBack(
  { crossings = [] }: Uptake,
  { restores = Number.POSITIVE_INFINITY }: Files = {},
): boolean {
  return crossings.filter((crossing) => crossing <= restores).length % 2 === 1;
}

/**
 * Records that these files go back past the uptake, or forward again. Files that are only being
 * reviewed have no revision yet.
 */
export function addCrossing<T extends Uptake>(
  uptake: T,
  { revision = Number.MAX_SAFE_INTEGER }: Files,
): T {
  return { ...uptake, crossings: [...(uptake.crossings ?? []), revision] };
}
