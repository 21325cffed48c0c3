// SPDX-License-Identifier: Apache-2.0
/**
 * Adds up the outcomes of a comparison by verdict and cause, and keeps the examples of each that
 * affect the most queries. A cause is the kind of a difference, such as `ttl`, and each has one
 * verdict, such as `different` (types.ts). It also reads the `--accept` file of intended
 * differences.
 */

import { readTextFile } from "../../base/system/text-file.ts";
import { typeNumber, typeText } from "../../dns/protocol/iana.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import {
  CAUSES,
  type Cause,
  type Example,
  isHarmless,
  type Outcome,
  VERDICTS,
  type Verdict,
} from "./types.ts";

/** All outcomes with one cause, either accepted or not. */
export interface Finding<Shown> {
  readonly cause: Cause;
  readonly verdict: Verdict;
  readonly text: string;
  readonly isAccepted: boolean;
  /** The share of all queries, from 0 to 1. */
  readonly part: number;
  /** The number of distinct questions that have it. */
  readonly questions: number;
  readonly examples: readonly Shown[];
}

export type Accepts = (cause: Cause, example: Pick<Example, "name" | "type">) => boolean;

const EXAMPLES_MAX = 100;

export function createTotals(accepts: Accepts) {
  // The counts here are in queries: `verdicts` for outcomes with a cause, `matched` for those
  // without, and `total` for all.
  const verdicts = new Map<Verdict, number>();
  type Group = { cause: Cause; isAccepted: boolean; count: number; questions: number };
  const groups = new Map<string, Group & { examples: (Example & { count: number })[] }>();
  const matched = { equal: 0, equivalent: 0 };
  let total = 0;

  return {
    /** `queries` is how often the question was asked. */
    add(queries: number, outcomes: readonly Outcome[]): void {
      total += queries;
      // The groups that this question adds to, so that it counts once in each.
      const counted = new Set<Group>();
      for (const outcome of outcomes) {
        const count = queries * outcome.part;
        if (outcome.cause === null) {
          matched[outcome.verdict] += count;
          continue;
        }

        const { cause } = outcome;
        const [verdict] = CAUSES[cause];
        verdicts.set(verdict, (verdicts.get(verdict) ?? 0) + count);

        const isAccepted = accepts(cause, outcome);
        const key = `${cause} ${isAccepted}`;
        const group = groups.get(key) ?? {
          cause,
          isAccepted,
          count: 0,
          questions: 0,
          examples: [],
        };
        groups.set(key, group);
        group.count += count;
        counted.add(group);

        // Keep an example only if the list has room, or it outweighs the last one. `rare` names no
        // question.
        if (cause === "rare" || count <= (group.examples[EXAMPLES_MAX - 1]?.count ?? -1)) continue;
        group.examples.push({ ...outcome, count });
        group.examples.sort((a, b) => b.count - a.count).splice(EXAMPLES_MAX);
      }
      for (const group of counted) group.questions += 1;
    },
    /**
     * Returns the share of each verdict, and the findings: the harmful ones first, each kind by
     * size. `isFromHere` means that nothing has shown that both servers steer by the client subnet.
     * Equal answers then count only as "same from here".
     */
    result<Shown>(show: (example: Example, part: number) => Shown, isFromHere: boolean) {
      const findings = [...groups.values()].map(
        ({ cause, count, examples, ...rest }): Finding<Shown> => {
          const [verdict, text] = CAUSES[cause];
          const shown = examples.map((example) => show(example, example.count / total));
          return { cause, verdict, text, ...rest, part: count / total, examples: shown };
        },
      );

      const matches: Partial<Record<Verdict, number>> = isFromHere
        ? { "same from here": matched.equal + matched.equivalent }
        : matched;
      const parts = VERDICTS.map((verdict) => {
        const count = (verdicts.get(verdict) ?? 0) + (matches[verdict] ?? 0);
        return [verdict, count / total];
      });

      const rank = (finding: Finding<Shown>) => Number(isHarmless(finding));
      return {
        parts: Object.fromEntries(parts) as Record<Verdict, number>,
        findings: findings.sort((a, b) => rank(a) - rank(b) || b.part - a.part),
      };
    },
  };
}

/**
 * Reads the `--accept` file. Each line has a cause or `*`, and optionally a name and a type. A
 * returned string is an error message.
 */
export function readAccepted(file: string): Accepts | string {
  const text = readTextFile(file, 16 * 1024 * 1024);
  if (typeof text !== "string") return `${file}: ${text.reason}`;

  const rules = new Set<string>();
  for (const [i, line] of text.split("\n").entries()) {
    const [cause, owner = "*", type = "*", extra] =
      line.replace(/#.*/, "").toLowerCase().match(/\S+/g) ?? [];
    if (cause === undefined) continue;

    const name = nameFromText(owner);
    const fault = findRuleFault(cause, owner, name, type, extra);
    if (fault !== null) return `${file}:${i + 1}: ${fault}`;

    rules.add(
      `${cause} ${nameToText(lowerName(name!))} ${type === "*" ? type : typeText(typeNumber(type))}`,
    );
  }

  return (cause, { name, type }) => {
    const labels = name.split(".");
    // A rule may name the name itself, or a wildcard above it: for `a.example.`, also `*.example.`
    // and `*.`, which a rule without a name has.
    const names = [name, ...labels.map((_, i) => `*.${labels.slice(i + 1).join(".")}`)];
    const hasRule = (ruleCause: string, ruleType: string) =>
      names.some((ruleName) => rules.has(`${ruleCause} ${ruleName} ${ruleType}`));
    return [cause, "*"].some(
      (ruleCause) => hasRule(ruleCause, "*") || hasRule(ruleCause, typeText(type)),
    );
  };
}

/** Returns the first fault of a line, or null. `name` is the parsed `owner`, and `extra` a fourth word. */
function findRuleFault(
  cause: string,
  owner: string,
  name: Uint8Array | null,
  type: string,
  extra: string | undefined,
): string | null {
  if (cause !== "*" && !Object.hasOwn(CAUSES, cause))
    return `${cause} is not a cause: use one of ${Object.keys(CAUSES).join(", ")}`;
  if (name === null) return `${owner} is not a domain name`;
  if (type !== "*" && typeNumber(type) < 0) return `${type} is not a record type`;
  if (extra !== undefined) return "the line has more than a cause, a name and a type";
  return null;
}
