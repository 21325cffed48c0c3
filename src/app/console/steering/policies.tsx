// SPDX-License-Identifier: Apache-2.0
/**
 * The tab "Policies" of the view Steering, and the page of a single policy: its rules, where its
 * clients go, and the names that use it.
 */

import { apiCall } from "../../../base/common/api.ts";
import type { PolicySummary } from "../../../features/steering/schemas.ts";
import type { Destination } from "../../../steering/planning/report-shapes.ts";
import { href, useQuery } from "../data/address.ts";
import { CLUSTER_SCOPE } from "../data/client.ts";
import { useDocument } from "../data/documents.ts";
import { Card, Facts, View } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { Badge } from "../parts/values.tsx";
import {
  countText,
  durationText,
  numberText,
  percentText,
  rateText,
  regionText,
  whyText,
} from "../parts/words.ts";
import { ALL_DOWN } from "./fields.ts";
import {
  Find,
  Health,
  Links,
  PagedTable,
  RARE_POLL_MS,
  ResourceLink,
  steeringTabLink,
} from "./frame.tsx";
import { Definition, DeleteButton, EditButton, NewButton, ResourceCard } from "./origin.tsx";
import { SteerButton } from "./steer-name.tsx";
import { answerText, describeEndpointCounts, orderText, rowTone } from "./words.ts";

/**
 * The pools for the clients of one region. Its `steps` are tried in failover order, and the
 * `entries` of one step share the clients.
 */
type Rule = PolicySummary["rules"][number];

/**
 * One pool of a rule, or another policy that it refers to (`policy:<id>`). `isShared` is true if
 * its step has several entries, and then its share is shown. A badge shows if no endpoint of it
 * serves.
 */
function Entry({ entry, isShared }: { entry: Rule["steps"][0]["entries"][0]; isShared: boolean }) {
  const { id, part, endpoints } = entry;
  const policy = /^policy:(.*)/.exec(id)?.[1];
  const health = endpoints && describeEndpointCounts(endpoints);
  const hasNoServing = endpoints !== undefined && endpoints.up + endpoints.degraded === 0;
  return (
    <span class="steering-links">
      {policy !== undefined && <span class="soft">policy</span>}
      <ResourceLink kind={policy === undefined ? "pools" : "policies"} id={policy ?? id} />
      {isShared && <span>{part === 0 ? "standby" : `${numberText(100 * part)} %`}</span>}
      {hasNoServing && <Badge tone={health!.tone}>{health!.text}</Badge>}
    </span>
  );
}

function Steps({ rule }: { rule: Rule }) {
  return (
    <span class="steering-links">
      {rule.steps.flatMap(({ entries }, step) =>
        entries.flatMap((entry, i) => [
          (i > 0 || step > 0) && <span class="soft">{i > 0 ? "and" : "then"}</span>,
          <Entry entry={entry} isShared={entries.length > 1} />,
        ]),
      )}
    </span>
  );
}

const COLUMNS: readonly Column<PolicySummary>[] = [
  {
    title: "Policy",
    kind: "name",
    cell: ({ policy }) => <ResourceLink kind="policies" id={policy} />,
  },
  { title: "Endpoints", cell: ({ endpoints }) => <Health of={endpoints} /> },
  {
    title: "Pools",
    kind: "long",
    cell: ({ rules, ruleCount }) => (
      <>
        {rules[0] && <Steps rule={rules[0]} />}
        {ruleCount > 1 && <p class="hint">{countText(ruleCount - 1, "rule")} by region</p>}
      </>
    ),
  },
  { title: "Clients get", cell: orderText },
  { title: "TTL", kind: "number", cell: ({ ttlSecs }) => `${numberText(ttlSecs)} s` },
  { title: "Names", kind: "number", cell: ({ names }) => numberText(names) },
  { title: "Queries", kind: "number", cell: (summary) => rateText(summary.queriesPerSecond) },
];

export function Policies() {
  const [find] = useQuery("find");
  const noPoliciesText =
    "There are no policies. “Steer a name” creates one, with its pool, POPs and probe.";
  const actions = [<Find label="Find a policy" />, <NewButton kind="policies" />, <SteerButton />];
  return (
    <>
      <Card title="Policies" actions={actions}>
        <PagedTable<PolicySummary>
          label="Policies"
          buildCall={(page) =>
            apiCall("listPolicySummaries", { query: { find, ...CLUSTER_SCOPE, ...page } })
          }
          columns={() => COLUMNS}
          keyOf={({ policy }) => policy}
          toneOf={({ endpoints }) => rowTone(endpoints)}
          empty={find === "" ? noPoliciesText : "No policy matches."}
        />
      </Card>
      <ResourceCard
        title="Maps"
        kind="maps"
        empty="There are no maps. A map says where clients are."
      />
    </>
  );
}

export function PolicyPage({ id }: { id: string }) {
  const policy = useDocument(
    apiCall("getPolicySummary", { params: { policy: id }, query: CLUSTER_SCOPE }),
  );
  const up = steeringTabLink("Policies");
  const rate = policy.data?.queriesPerSecond ?? null;
  const note = policy.data && (
    <>
      <Health of={policy.data.endpoints} />
      {rate !== null && <span class="soft">{rateText(rate).replace("/", " queries/")}</span>}
    </>
  );
  const actions = policy.data && (
    <>
      <a class="button" href={href(["steering", "explain"], { policy: id })}>
        Explain
      </a>
      <DeleteButton kind="policies" id={id} leaveTo={up.href} />
      <EditButton kind="policies" id={id} />
    </>
  );

  return (
    <View title={id} up={up} note={note} actions={actions}>
      <Await of={policy}>
        {(summary) => (
          <>
            <Behaviour policy={summary} />
            <Destinations policy={id} />
            <div class="columns">
              <Names policy={summary} />
              <Definition kind="policies" id={id} />
            </div>
          </>
        )}
      </Await>
    </View>
  );
}

const CLIENT_LOCATION_WORDS: Readonly<Record<string, string>> = {
  ecs: "client subnet, or else the resolver",
  resolver: "the resolver",
  site: "client subnet, or else this server",
};

function Behaviour({ policy }: { policy: PolicySummary }) {
  const { rules, ttlSecs, ttlDegradedSecs, slowStartSecs, allDown, usedBy } = policy;
  // One rule is the default, and any others are for regions.
  const hasRegions = rules.length > 1;
  return (
    <Card title="What it does">
      <Facts
        facts={{
          Pools: !hasRegions && <Steps rule={rules[0]!} />,
          "Clients get": orderText(policy),
          "An answer has": answerText(policy),
          TTL: `${numberText(ttlSecs)} s, and ${numberText(ttlDegradedSecs)} s after a failure`,
          "Slow start": slowStartSecs > 0 && durationText(slowStartSecs),
          "If all are down": ALL_DOWN[allDown as keyof typeof ALL_DOWN] ?? allDown,
          "Located by": `${CLIENT_LOCATION_WORDS[policy.client] ?? policy.client}; map ${policy.map}`,
          "Used by policies": usedBy.length > 0 && <Links kind="policies" ids={usedBy} />,
        }}
      />
      {hasRegions && (
        <Table
          label="Rules by region"
          rows={rules}
          keyOf={({ location }) => location}
          pageSize={12}
          empty=""
          columns={[
            { title: "Clients in", kind: "name", cell: ({ location }) => regionText(location) },
            {
              title: "Pools, in failover order",
              kind: "long",
              cell: (rule) => <Steps rule={rule} />,
            },
          ]}
        />
      )}
    </Card>
  );
}

const REGIONS_MAX = 5;
/** Destinations with these reasons are listed first, the last reason at the top. */
const UNUSUAL_REASONS: readonly Destination["why"][] = [
  "recovering",
  "load",
  "failover",
  "all-down",
];

function regionsText({ regions, count }: Destination): string {
  const names = regions.slice(0, REGIONS_MAX).map(({ region }) => regionText(region));
  const rest = count - names.length;
  return names.join("; ") + (rest > 0 ? ` and ${numberText(rest)} more` : "");
}

function Receivers({ of: { pops } }: { of: Destination }) {
  if (pops.length === 0) return <Badge tone="bad">nowhere</Badge>;
  return (
    <span class="steering-links">
      {pops.map(({ pop, part, family }) => (
        <span key={`${pop} ${family}`} class="steering-links">
          {family && <span class="hint">{family}</span>}
          <ResourceLink kind="pops" id={pop} />
          {part < 1 && <span class="hint">{percentText(part)}</span>}
        </span>
      ))}
    </span>
  );
}

function Destinations({ policy }: { policy: string }) {
  // Polled slowly, because with thousands of regions this is a large document.
  const destinations = useDocument(
    apiCall("listDestinations", { params: { policy }, query: CLUSTER_SCOPE }),
    10_000,
  );
  const rank = ({ why }: Destination): number => UNUSUAL_REASONS.indexOf(why);
  const rate = ({ queriesPerSecond }: Destination): number => queriesPerSecond ?? 0;
  const mapLink = <a href={href(["overview"], { policy })}>Show on the map</a>;

  return (
    <Card title="Where clients go now" actions={mapLink}>
      <Await of={destinations}>
        {(rows) => (
          <Table
            label="Where clients go now"
            rows={rows.toSorted((a, b) => rank(b) - rank(a) || rate(b) - rate(a))}
            keyOf={({ regions, why, detail }) => `${regions[0]?.region} ${why} ${detail}`}
            toneOf={(destination) =>
              destination.why === "all-down" ? "bad" : destination.why === "failover" ? "warn" : ""
            }
            pageSize={12}
            empty="It has no regions."
            columns={[
              {
                title: "Goes to",
                kind: "name",
                cell: (destination) => <Receivers of={destination} />,
              },
              { title: "Clients in", kind: "long", cell: regionsText },
              { title: "Why", kind: "long", cell: whyText },
              {
                title: "Queries",
                kind: "number",
                cell: (destination) => rateText(destination.queriesPerSecond ?? null),
              },
            ]}
          />
        )}
      </Await>
    </Card>
  );
}

const NAMES_MAX = 10;

interface Name {
  readonly name: string;
  readonly types: readonly string[];
}

/** The names that use the policy. `names` is their number. */
function Names({ policy: { policy, names } }: { policy: PolicySummary }) {
  const [find] = useQuery("find");
  const call = apiCall("findSteeredNames", { query: { policy, find, limit: NAMES_MAX } });
  const list = useDocument(call, RARE_POLL_MS);
  const explainLink = ({ name, types }: Name) => (
    <a href={href(["steering", "explain"], { name, type: types[0] })}>{name}</a>
  );
  const noNamesText = "No name uses this policy. Names are steered in their zone.";

  return (
    <Card
      title="Steered names"
      actions={(names > NAMES_MAX || find) && <Find label="Find a name" />}
    >
      <Await of={list}>
        {(rows) => (
          <Table
            label="Steered names"
            rows={rows}
            keyOf={({ name, types }) => `${name} ${types}`}
            empty={find === "" ? noNamesText : "No name matches."}
            columns={[
              { title: "Name", kind: "name", cell: explainLink },
              { title: "Types", cell: ({ types }) => types.join(", ") },
            ]}
          />
        )}
      </Await>
      {names > NAMES_MAX && <p class="hint">{countText(names, "name")} in all.</p>}
    </Card>
  );
}
