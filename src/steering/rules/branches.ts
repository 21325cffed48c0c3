// SPDX-License-Identifier: Apache-2.0
/**
 * The structures of the branches of a policy with shares (src/steering/resource/shares.ts).
 *
 * The line of a branch is that of its parent, with the first step with shares replaced by one of its
 * entries. The other entries are not in it. So a full branch passes clients on to the later steps of
 * the list, and never to a neighbour that was meant to have a small share.
 */
import { branchId, isBranch } from "../resource/shares.ts";
import type { Policy } from "../resource/types.ts";
import {
  buildLineFromSteps,
  isFork,
  type Line,
  listSections,
  mapSections,
  type PolicyStructure,
} from "./lines.ts";

/**
 * Adds the structures of its branches to that of a policy. `branches` lists them at every depth.
 */
export function addBranchStructures(
  root: PolicyStructure,
  branches: readonly Policy[] | undefined,
): PolicyStructure {
  if (branches === undefined) return root;

  const named = [root.policy, ...(root.named ?? [])];
  const grow = (parent: PolicyStructure): PolicyStructure => {
    const start = branchId(parent.policy.id, "");
    const children = branches.flatMap((policy): [string, PolicyStructure][] => {
      const entry = policy.id.slice(start.length);
      if (!policy.id.startsWith(start) || isBranch(entry)) return [];
      const lines = parent.lines.map((line) => buildBranchLine(line, entry, root.policy));
      return [[policy.id, grow({ ...root, policy, named, lines })]];
    });
    return children.length === 0 ? parent : { ...parent, branches: new Map(children) };
  };
  return grow(root);
}

/** Lists a structure, followed by those of its branches at every depth. */
export function listWithBranches(structure: PolicyStructure): readonly PolicyStructure[] {
  return [structure, ...[...(structure.branches?.values() ?? [])].flatMap(listWithBranches)];
}

/**
 * Replaces the first step with shares by the steps of `entry`. Returns an empty line if that step
 * does not name it.
 */
function buildBranchLine(line: Line, entry: string, by: Policy): Line {
  const { location, steps = [], others, beside = [] } = line;
  const forkIndex = steps.findIndex(isFork);
  const branches = steps.find(isFork)?.branches ?? [];
  const branch = branches.find((candidate) => candidate.entry === entry);
  if (branch === undefined) return buildLineFromSteps(location, [], []);

  const own = mapSections(steps.toSpliced(forkIndex, 1, ...branch.steps), (section) => ({
    by,
    ...section,
  }));
  const last = others.map((section) => ({ by, ...section }));

  // If an earlier step precedes the shares, they do not affect clients while that step serves.
  const neighbours =
    forkIndex > 0 ? [] : branches.filter((other) => other !== branch && other.weight > 0);
  const wholes = neighbours.flatMap((neighbour) => listSections(neighbour.steps)[0]?.whole ?? []);
  return { ...buildLineFromSteps(location, own, last), beside: [...beside, ...wholes] };
}
