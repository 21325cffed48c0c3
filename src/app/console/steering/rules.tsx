// SPDX-License-Identifier: Apache-2.0
/** The rules by region of a policy, its `match`, as rows of a form. */
import { continents, countries } from "../../../base/common/countries.ts";
import { Refusal } from "../data/client.ts";
import { wordsOf } from "../zones/words.ts";
import { isMapping, type Mapping, withPart } from "./difference.ts";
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

const matchOf = ({ match }: Mapping): Mapping => (isMapping(match) ? match : {});
/** A row with shares has no fields, and is edited as text. */
const isPlain = (steps: unknown): boolean => [steps].flat().every((one) => typeof one === "string");

export function rulesOf(policy: Mapping): readonly Rule[] {
  return Object.entries(matchOf(policy))
    .filter(([, steps]) => isPlain(steps))
    .map(([region, steps]) => ({ region, pools: [steps].flat().join(", ") }));
}

export const hasOnlyPlainRules = (policy: Mapping): boolean =>
  Object.values(matchOf(policy)).every(isPlain);

/** `Germany` and `DE` are `EU/DE`. A code such as `AS` is the continent. */
function regionOf(typed: string): string {
  const text = typed.trim().toLowerCase();
  const isMeant = ({ value, title }: (typeof REGIONS)[0]): boolean =>
    [title, value, value.slice(-2)].some((one) => one.toLowerCase() === text);
  return REGIONS.find(isMeant)?.value ?? typed.trim();
}

/** Rules that were not changed keep their written form. Throws a refusal for a region that is there twice. */
export function withRules(policy: Mapping, rules: readonly Rule[]): Mapping {
  const before = matchOf(policy);
  const match = new Map(Object.entries(before).filter(([, steps]) => !isPlain(steps)));
  for (const [i, rule] of rules.entries()) {
    const [region, pools] = [regionOf(rule.region), wordsOf(rule.pools)];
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
  return withPart(policy, ["match"], value) as Mapping;
}

export function Rules(props: { rules: readonly Rule[]; onChange(rules: readonly Rule[]): void }) {
  const { rules, onChange } = props;
  const ids = useIds("pools");
  const fields = (i: number) => {
    const [at, head] = [
      `match.${regionOf(rules[i]!.region)}`,
      rules[i]!.pools.replace(/[^\s,]*$/, ""),
    ];
    return {
      region: {
        label: `Region ${i + 1}`,
        name: `rules.${i}`,
        placeholder: "such as Germany",
        suggestions: REGIONS,
      },
      pools: {
        label: `Pools of region ${i + 1}`,
        name: at,
        placeholder: "in failover order",
        suggestions: ids.map((id) => head + id),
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
