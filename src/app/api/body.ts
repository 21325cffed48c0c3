// SPDX-License-Identifier: Apache-2.0
/**
 * Limits the depth and the number of values of a JSON request body before its schema checks it.
 *
 * A mebibyte of empty objects has a million errors, and describing them takes seconds on the thread
 * that also does failover. No valid body of that size comes near these limits.
 */

/** The largest valid body has about 15,000: the files of a revision. */
const OBJECTS_MAX = 20_000;
/** The largest valid body has about 100,000: short records. */
const VALUES_MAX = 120_000;
/** Valid bodies have four levels; the audit log writes a body by recursion. */
const DEPTH_MAX = 32;

/** Why a body is too complex to be checked; null if it is not. */
export function whyTooComplex(body: unknown): string | null {
  let objects = 0;
  let values = 0;
  let level = [body].filter(isContainer);

  for (let depth = 1; level.length > 0; depth += 1) {
    if (depth > DEPTH_MAX) return `The body is nested more than ${DEPTH_MAX} levels deep.`;

    const below: object[] = [];
    for (const container of level) {
      const parts = Array.isArray(container) ? container : Object.values(container);
      objects += Array.isArray(container) ? 0 : 1;
      values += parts.length;
      if (objects > OBJECTS_MAX) return `The body has more than ${OBJECTS_MAX} objects.`;
      if (values > VALUES_MAX) return `The body has more than ${VALUES_MAX} values.`;
      for (const part of parts) if (isContainer(part)) below.push(part);
    }
    level = below;
  }
  return null;
}

const isContainer = (value: unknown): value is object =>
  typeof value === "object" && value !== null;
