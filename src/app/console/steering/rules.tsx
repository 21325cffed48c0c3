// SPDX-License-Identifier: Apache-2.0
/**
 * Edits the rules by region of a policy (its key `match`) as rows of a form. Each row has a region
 * and the pools that serve it.
 */
import { continents, countries } from "../../../base/common/countries.ts";
import { Refusal } from "../data/client.ts";
import { splitWords } from "../zones/words.ts";
import { isMapping, type Mapping, withValueAtPath } from "./difference.ts";
import { useIds } from "./frame.tsx";
import { RowList } from "./row-list.tsx";

export interface Rule {
  readonly region: string;
  readonly pools: string;
}

const REGIONS = [
  ...Array.from(continents, ([value, { name }]) => ({ value, title: name })),
  ...Array.from(countries, ([code, { name, continent }]) => {
    return { value: `${continent}/${code}`, title: name };
  }),
];

const readMatch = ({ match }: Mapping): Mapping => (isMapping(match) ? match : {});
/**
 * A plain rule is just a list of pools. A rule with shares gets no row, and must be edited as YAML.
 */
const isPlain = (steps: unknown): boolean =>
  [steps].flat().every((step) => typeof step === "string");

export function listPlainRules(policy: Mapping): readonly Rule[] {
  return Object.entries(readMatch(policy))
    .filter(([, steps]) => isPlain(steps))
    .map(([region, steps]) => ({ region, pools: [steps].flat().join(", ") }));
}

export const hasOnlyPlainRules = (policy: Mapping): boolean =>
  Object.values(readMatch(policy)).every(isPlain);

/**
 * Turns typed text into a region path: `Germany` and `DE` become `EU/DE`. An ambiguous code such as
 * `AS` means the continent.
 */
function resolveRegion(typed: string): string {
  const text = typed.trim().toLowerCase();
  const isMeant = ({ value, title }: (typeof REGIONS)[0]): boolean =>
    [title, value, value.slice(-2)].some((name) => name.toLowerCase() === text);
  return REGIONS.find(isMeant)?.value ?? typed.trim();
}

/**
 * Returns the policy with its plain rules replaced by the rows. Unchanged rules keep their written
 * form. Throws a `Refusal` if a region is missing or appears twice.
 */
export function withRules(policy: Mapping, rules: readonly Rule[]): Mapping {
  const before = readMatch(policy);
  const match = new Map(Object.entries(before).filter(([, steps]) => !isPlain(steps)));

  for (const [i, rule] of rules.entries()) {
    const [region, pools] = [resolveRegion(rule.region), splitWords(rule.pools)];
    if (region === "" && pools.length === 0) continue;
    if (region === "" || match.has(region)) {
      const detail = region === "" ? "Choose a region." : "This region has a rule already.";
      const errors = [{ field: `rules.${i}`, detail }];
      throw new Refusal({ detail: "Correct the marked fields.", errors });
    }

    const isSame = [before[region]].flat().join() === pools.join();
    match.set(region, (isSame && before[region]) || pools);
  }

  const value = match.size === 0 ? undefined : Object.fromEntries(match);
  return withValueAtPath(policy, ["match"], value) as Mapping;
}

export function Rules(props: { rules: readonly Rule[]; onChange(rules: readonly Rule[]): void }) {
  const { rules, onChange } = props;
  const ids = useIds("pools");
  const fields = (i: number) => {
    const matchPath = `match.${resolveRegion(rules[i]!.region)}`;
    // A suggestion replaces only the last, unfinished pool of the list.
    const completedPools = rules[i]!.pools.replace(/[^\s,]*$/, "");
    return {
      region: {
        label: `Region ${i + 1}`,
        name: `rules.${i}`,
        placeholder: "such as Germany",
        suggestions: REGIONS,
      },
      pools: {
        label: `Pools of region ${i + 1}`,
        name: matchPath,
        placeholder: "in failover order",
        suggestions: ids.map((id) => completedPools + id),
      },
    };
  };

  return (
    <RowList
      noun="rule"
      rows={rules}
      empty={{ region: "", pools: "" }}
      hint="Sends a continent, a country or a state such as NA/US/CA to other pools, which you create first under Pools. The most specific rule wins."
      fields={fields}
      onChange={onChange}
    />
  );
}
