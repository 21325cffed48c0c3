// SPDX-License-Identifier: Apache-2.0
/**
 * Edits the configuration value of a steered name, which assigns a policy to each record type. The
 * value is the id of a policy (for A and AAAA), a mapping of `policy` and `types`, or a list of
 * those.
 */
import type { ZoneStatus } from "../../../state/documents/documents.ts";

export type Steered = ZoneStatus["steered"][number];
type Steering = Pick<Steered, "policy" | "types">;

const USUAL_TYPES = ["A", "AAAA"];

function parseSteering(value: unknown): Steering[] {
  return [value ?? []].flat().map((entry) => {
    const { policy, types = USUAL_TYPES } =
      typeof entry === "string" ? { policy: entry } : (entry as Steering);
    return { policy, types };
  });
}

/** Writes the value in its shortest form; null if nothing is steered. */
function formatSteering(entries: readonly Steering[]): unknown {
  const [first = null, second] = entries;
  if (second !== undefined) return entries;
  return first?.types.join() === USUAL_TYPES.join() ? first.policy : first;
}

export function withoutTypes(value: unknown, removedTypes: readonly string[]): unknown {
  const remaining = parseSteering(value).map(({ policy, types }) => {
    return { policy, types: types.filter((type) => !removedTypes.includes(type.toUpperCase())) };
  });
  return formatSteering(remaining.filter(({ types }) => types.length > 0));
}

/** Adds a policy for some types, and removes those types from the other policies. */
export function withSteering(value: unknown, added: Steering): unknown {
  return formatSteering([...parseSteering(withoutTypes(value, added.types)), added]);
}
