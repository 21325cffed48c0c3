// SPDX-License-Identifier: Apache-2.0
/**
 * Parses Prometheus's format for service discovery: a list of groups, each with `targets` and
 * `labels`. One invalid target invalidates the whole list, because skipping it would remove an
 * endpoint for a typing error.
 */
import * as z from "zod";
import type { Target } from "../../steering/discovery/types.ts";
import { listOf, mapping, requireShape, ShapeError } from "./shapes.ts";
import { checkTargetCount, locationText, parseTargetLocation, pickLabels } from "./targets.ts";

const KEYS = ["targets", "labels"];

const groups = listOf(
  z
    .looseObject({ targets: listOf(z.string()), labels: mapping })
    // Otherwise a mistyped `target:` would yield an empty group, and `label:` a group without its
    // POP.
    .refine(
      (group) => Object.keys(group).every((key) => KEYS.includes(key)),
      "a group may have only the keys targets and labels",
    ),
);

/** Throws for an invalid list. A target that is listed twice gets the labels of its first group. */
export function parseTargetGroups(
  value: unknown,
  labelNames: readonly string[],
): readonly Target[] {
  if (!Array.isArray(value)) throw new Error("expected a list of groups with targets and labels");

  const targetsById = new Map<string, Target>();
  for (const [i, group] of requireShape(groups, value).entries()) {
    const labels = pickLabels(labelNames, group.labels);
    for (const [targetIndex, text] of group.targets.entries()) {
      const target = parseTarget(text.trim());
      if (target === null) {
        throw new ShapeError(
          [i, "targets", targetIndex],
          "expected an address or name, with or without :port",
        );
      }
      if (!targetsById.has(target.id)) targetsById.set(target.id, { ...target, ...labels });
      checkTargetCount(targetsById.size);
    }
  }
  return [...targetsById.values()];
}

function parseTarget(text: string): Target | null {
  // An IPv6 address without brackets does not match, and has no port.
  const [, inBrackets, plain, digits] =
    /^(?:\[([\da-f.]*:[\da-f.:]+)\]|([^:]+))(?::(\d+))?$/i.exec(text) ?? [];
  const location = parseTargetLocation(inBrackets ?? plain ?? text);
  if (location === null) return null;

  const name = locationText(location);
  if (digits === undefined) return { id: name, ...location };
  const port = Number(digits);
  if (port < 1 || port > 65_535) return null;
  return { id: `${location.v6 === undefined ? name : `[${name}]`}:${port}`, ...location, port };
}
