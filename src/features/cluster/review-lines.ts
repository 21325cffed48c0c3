// SPDX-License-Identifier: Apache-2.0
/**
 * Flattens the review of a revision into one list of warnings without duplicates, for replies and
 * logs.
 */
import type { PreviewDocument } from "../../state/revision/documents.ts";

export function listReviewWarnings(review: Partial<PreviewDocument>): readonly string[] {
  const { harms = [], losses = [], broken = [], overridden = [], findings = [] } = review;
  const lost = overridden.map((line) => `the files override a change: ${line}`);
  return [...new Set([...harms, ...losses, ...broken, ...lost, ...findings])];
}
