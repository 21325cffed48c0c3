// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the steered names that a staged revision (one that is being rolled out to a share of the
 * clients) leaves without an address, given the health that this server knows.
 *
 * The whole revision is judged, including changes that take effect only at the last stage, such as
 * another policy for a name. Zone files are not read here, so `azimuth apply` has to check names
 * that are no longer steered.
 */

import type { CoreView } from "../../../reconciler/core/state.ts";
import { readPresentHealth } from "../../../steering/planning/answer-sources.ts";
import { findLostAddresses } from "../../../steering/planning/lost-addresses.ts";
import { applyPeriods } from "../../../steering/resource/periods.ts";
import type { DesiredState } from "../../../steering/resource/types.ts";

/** At most this many losses are reported to the other servers. */
const REPORTED_MAX = 5;

export function findStagedLosses(
  core: CoreView,
  inForce: DesiredState,
  staged: DesiredState,
): readonly string[] {
  const before = { state: applyPeriods(inForce, Date.now()).state, answerOf: () => false };
  const after = { state: applyPeriods(staged, Date.now()).state, answerOf: () => true };
  // Only losses that leave clients without any address count. Endpoints that are down are left to
  // the guard `success`, which allows for chance.
  const losses = findLostAddresses(before, after, readPresentHealth(core)).filter(
    ({ isEmpty }) => isEmpty,
  );
  return losses.slice(0, REPORTED_MAX).map(({ text }) => text);
}
