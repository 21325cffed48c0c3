// SPDX-License-Identifier: Apache-2.0
/** A warning below a cluster-wide figure that names the servers whose data is missing from it. */
import { describeUncountedServers } from "../../../base/common/coverage-text.ts";
import type { Coverage } from "../../../state/documents/survey.ts";

/** Draws nothing if all are counted, or without a cluster. */
export function Missing({ coverage }: { coverage: Coverage | undefined }) {
  if (!coverage?.missingCount) return null;
  return <p class="missing warn">{describeUncountedServers(coverage)}</p>;
}
