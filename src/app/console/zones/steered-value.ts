// SPDX-License-Identifier: Apache-2.0
/** A steered name as it is written: the id of a policy, a mapping, or a list of those for different types. */
import type { ZoneStatus } from "../../../state/documents/documents.ts";

export type Steered = ZoneStatus["steered"][number];
type Steering = Pick<Steered, "policy" | "types">;

const USUAL_TYPES = ["A", "AAAA"];

function read(value: unknown): Steering[] {
  return [value ?? []].flat().map((one) => {
    const { policy, types = USUAL_TYPES } =
      typeof one === "string" ? { policy: one } : (one as Steering);
    return { policy, types };
  });
}

/** In the shortest form; null if nothing is steered. */
function write(all: readonly Steering[]): unknown {
  const [first = null, second] = all;
  if (second !== undefined) return all;
  return first?.types.join() === USUAL_TYPES.join() ? first.policy : first;
}

export function withoutTypes(value: unknown, gone: readonly string[]): unknown {
  const left = read(value).map(({ policy, types }) => {
    return { policy, types: types.filter((type) => !gone.includes(type.toUpperCase())) };
  });
  return write(left.filter(({ types }) => types.length > 0));
}

/** Its types are taken from the policies that had them. */
export function withSteering(value: unknown, added: Steering): unknown {
  return write([...read(withoutTypes(value, added.types)), added]);
}
