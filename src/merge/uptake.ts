// SPDX-License-Identifier: Apache-2.0
/**
 * Files can take up a change by API without a new export number: by hand, or as an export of version 0.3.0. In a
 * cluster the revisions then tell which files have seen it.
 */
import type { Uptake } from "../resource/overlay/keys.ts";
import type { DesiredState } from "../resource/types.ts";

type Files = Pick<DesiredState, "revision" | "restores">;

export const isBefore = ({ revision = 0 }: Uptake, { restores = revision }: Files): boolean =>
  restores < revision;

/** Whether these files were made while it was rolled back. Without files: whether it is rolled back now. */
export function isAside(
  { crossings = [] }: Uptake,
  { restores = Number.POSITIVE_INFINITY }: Files = {},
): boolean {
  return crossings.filter((one) => one <= restores).length % 2 === 1;
}

/** Files that are only reviewed have no number yet. */
export function crossed<T extends Uptake>(
  uptake: T,
  { revision = Number.MAX_SAFE_INTEGER }: Files,
): T {
  return { ...uptake, crossings: [...(uptake.crossings ?? []), revision] };
}
