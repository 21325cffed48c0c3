// SPDX-License-Identifier: Apache-2.0
/**
 * For HTTP probes: checks that one field of a JSON response has an expected value, or is in a
 * range.
 */
import { findAtJsonPath } from "../../../base/common/json-path.ts";
import type { JsonCheck, JsonScalar } from "./row.ts";

/**
 * The longest text that a reason quotes. Reasons reach the log and all readers of the API, and a
 * longer text may be a secret.
 */
const SHOWN_MAX = 16;

/** Returns why the body fails the check, or null if it passes. */
export function findJsonCheckFailure(
  { path, oneOf, min, max }: JsonCheck,
  body: string,
): string | null {
  let value: unknown;
  try {
    // RFC 8259 §8.1 allows a parser to ignore a byte order mark.
    value = findAtJsonPath(JSON.parse(body.replace(/^\uFEFF/, "")), path);
  } catch {
    return "the body is not JSON";
  }
  if (value === undefined) return `the body has no field ${path}`;

  const actual = `${path} is ${describeValue(value)}`;
  if (oneOf !== undefined && !oneOf.includes(value as JsonScalar)) {
    return `${actual}, not ${oneOf.map((expected) => JSON.stringify(expected)).join(" or ")}`;
  }

  if (min === undefined && max === undefined) return null;
  if (typeof value !== "number") return `${actual}, not a number`;
  if (min !== undefined && value < min) return `${actual}, less than ${min}`;
  return max !== undefined && value > max ? `${actual}, more than ${max}` : null;
}

function describeValue(value: unknown): string {
  if (Array.isArray(value)) return "a list";
  if (typeof value === "object" && value !== null) return "a mapping";
  if (typeof value !== "string") return String(value);
  const isShown = value.length <= SHOWN_MAX && /^[ -~]*$/.test(value);
  return isShown ? JSON.stringify(value) : `a text of ${value.length} characters`;
}
