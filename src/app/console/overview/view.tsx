// SPDX-License-Identifier: Apache-2.0
/**
 * The view Overview, the start page. It loads status, POPs and policies, and arranges the key
 * figures, the world map, the tables and the traffic charts.
 */

import { useEffect, useMemo, useRef } from "preact/hooks";
import { apiCall } from "../../../base/common/api.ts";
import { describeGain } from "../../../base/common/learning-text.ts";
import type {
  PolicyStatus,
  PopStatus,
  StatusDocument,
} from "../../../state/documents/documents.ts";
import type { Learning } from "../../../state/documents/schema-learning.ts";
import { Traffic } from "../charts/traffic.tsx";
import { setQuery, useQuery } from "../data/address.ts";
import { CLUSTER_SCOPE } from "../data/client.ts";
import { refreshDocuments, useDocument } from "../data/documents.ts";
import { Select, Switch } from "../parts/form.tsx";
import { Card, View } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { Ago } from "../parts/values.tsx";
import { idText } from "../parts/words.ts";
import { Welcome } from "../steering/welcome.tsx";
import { useTroubles } from "../troubles/data.ts";
import { findFullPops, listClientRegions } from "./clients.ts";
import { Figures } from "./figures.tsx";
import { LearningCard, useLearning } from "./learning.tsx";
import { WorldMap } from "./map.tsx";
import { Icon } from "./marks.tsx";
import { Panel, type Steered } from "./panel.tsx";
import { derivePopState, isPlaced, POP_STATES } from "./pop-state.ts";
import { ClientTable, PopTable } from "./tables.tsx";
import { namesText } from "./tip.tsx";

/**
 * The destinations of a policy with more regions than this are a large document, which is polled
 * less often.
 */
const REGIONS_FEW = 500;
const FAST_POLL_MS = 5000;
const SLOW_POLL_MS = 30_000;

const collator = new Intl.Collator("en", { numeric: true });

export function Overview(_: { parts: readonly string[] }) {
  const status = useDocument(apiCall("getStatus"));
  const pops = useDocument(apiCall("listPops", { query: CLUSTER_SCOPE }));
  const policies = useDocument(apiCall("listPolicies", { query: CLUSTER_SCOPE }), 2 * FAST_POLL_MS);
  const note = status.data && (
    <span class="soft">
      Server started <Ago at={status.data.startedAt} /> · table revision {status.data.revision}
    </span>
  );

  return (
    <View title="Overview" actions={note}>
      <Await of={status}>
        {(statusData) => (
          <Await of={pops}>
            {(popList) => (
              <Await of={policies}>
                {(policyList) => (
                  <Content status={statusData} pops={popList} policies={policyList} />
                )}
              </Await>
            )}
          </Await>
        )}
      </Await>
    </View>
  );
}

interface ContentProps {
  readonly status: StatusDocument;
  readonly pops: readonly PopStatus[];
  readonly policies: readonly PolicyStatus[];
}

/**
 * Returns the policy that the address names, or else the one that was busiest when the view was
 * opened.
 */
function usePolicy(policies: readonly PolicyStatus[]): PolicyStatus | undefined {
  const [wanted] = useQuery("policy");
  // Remembers the default, so that the view does not switch when another policy becomes the
  // busiest.
  const busiest = useRef("");
  const find = (id: string) => policies.find(({ policy }) => policy === id);
  const rateOf = (policy: PolicyStatus): number => policy.queriesPerSecond ?? 0;
  const defaultPolicy =
    find(busiest.current) ?? policies.toSorted((a, b) => rateOf(b) - rateOf(a))[0];
  busiest.current = defaultPolicy?.policy ?? "";
  return find(wanted) ?? defaultPolicy;
}

/** Polls the destinations of a policy: the POPs that each client region is steered to. */
function useDestinations(policy: PolicyStatus | undefined, pops: readonly PopStatus[]) {
  const call = policy
    ? apiCall("listDestinations", { params: { policy: policy.policy }, query: CLUSTER_SCOPE })
    : null;
  const isLarge = (policy?.regions ?? 0) > REGIONS_FEW;

  // A change of health triggers a refresh, so that clients are not shown at a POP that has failed.
  const health = pops.map(({ endpoints }) => endpoints.up).join();
  const lastHealth = useRef(health);
  useEffect(() => {
    if (lastHealth.current !== health) void refreshDocuments();
    lastHealth.current = health;
  }, [health]);

  return useDocument(call, isLarge ? SLOW_POLL_MS : FAST_POLL_MS);
}

function Content({ status, pops: popStatuses, policies }: ContentProps) {
  const policy = usePolicy(policies);
  const destinations = useDestinations(popStatuses.length === 0 ? undefined : policy, popStatuses);
  // The measured latencies of the policy's regions; undefined if there are none.
  const learning = useLearning(policy?.policy ?? "");
  const clients = useMemo(
    () => listClientRegions(destinations.data ?? [], learning?.regions),
    [destinations.data, learning],
  );

  const troubles = useTroubles().data?.troubles ?? [];
  const full = findFullPops(troubles, destinations.data ?? []);
  // `full` is a new set at each render, so the dependency is its content as text.
  const pops = useMemo(
    () =>
      popStatuses
        .map((pop) => ({ ...pop, state: derivePopState(pop, full.has(pop.pop)) }))
        .sort((a, b) => collator.compare(a.pop, b.pop)),
    [popStatuses, [...full].join()],
  );

  const forced = new Map(status.forced.map((state) => [state.subject, state]));
  const welcome = pops.length === 0 && <Welcome hasZones={status.zones > 0} />;
  // Only a new server shows the welcome at the top. One with many zones probably lacks steering on
  // purpose.
  const isNew = status.zones <= 1 && troubles.length === 0;
  const steered = { policy: policy?.policy ?? "", pops, clients, forced };

  return (
    <>
      {isNew && welcome}
      <Figures status={status} pops={pops} troubles={troubles} />
      {pops.length > 0 && <MapCard steered={steered} policies={policies} learning={learning} />}
      {pops.length > 0 && (
        <div class="columns overview-tables">
          <PopTable steered={steered} />
          {policy && (
            <Await of={destinations}>
              {(list) => (
                <ClientTable
                  steered={steered}
                  regions={list.reduce((sum, destination) => sum + destination.count, 0)}
                />
              )}
            </Await>
          )}
        </div>
      )}
      {learning && <LearningCard learning={learning} />}
      <Traffic />
      {!isNew && welcome}
    </>
  );
}

interface MapCardProps {
  readonly steered: Steered;
  readonly policies: readonly PolicyStatus[];
  readonly learning: Learning | undefined;
}

function MapCard({ steered, policies, learning }: MapCardProps) {
  const { pops, clients } = steered;
  const [wanted, choose] = useQuery("pop");
  const chosen = pops.find(({ pop }) => pop === wanted);
  const placed = useMemo(() => pops.filter(isPlaced), [pops]);
  const unplaced = pops.filter((pop) => !isPlaced(pop)).map(({ pop }) => pop);

  const choices = policies.map(({ policy }) => ({ value: policy, title: idText(policy) }));
  // Buttons side by side if their titles are short enough, else a drop-down list. The four spaces
  // stand for the padding between two buttons.
  const Chooser = choices.map(({ title }) => title).join("    ").length > 36 ? Select : Switch;
  const chooser = choices.length > 0 && (
    <>
      <span class="soft">Policy</span>
      <Chooser
        label="Policy"
        choices={choices}
        value={steered.policy}
        onChoose={(policy) => setQuery({ policy })}
      />
    </>
  );

  return (
    <Card title="Clients and POPs" actions={chooser}>
      <div class="overview-map">
        <WorldMap pops={placed} clients={clients} chosen={chosen?.pop ?? ""} onChoose={choose} />
        <Legend hasLatencies={learning !== undefined} />
        <Panel steered={steered} chosen={chosen} onClose={() => choose("")} />
      </div>
      {learning && <p class="hint">{describeGain(learning)}</p>}
      {unplaced.length > 0 && (
        <p class="hint">
          Not on the map, because they have no coordinates: {namesText(unplaced, 20)}
        </p>
      )}
    </Card>
  );
}

/** The colours of countries that come from latency measurements, with their texts in the legend. */
const LATENCY_SHADES = { gain: "has a faster POP", slow: "slow from every POP" };

function Legend({ hasLatencies }: { hasLatencies: boolean }) {
  return (
    <ul class="map-legend" aria-label="Legend">
      <li>
        <Icon state="up" /> up (size: answers, ring: load)
      </li>
      {(["down", "full", "degraded", "drained"] as const).map((state) => (
        <li key={state}>
          <Icon state={state} /> {POP_STATES[state].title}
        </li>
      ))}
      {Object.entries({ usual: "clients (width: queries)", warn: "moved" }).map(([tone, title]) => (
        <li key={tone}>
          <svg class="map-icon map-ways" viewBox="0 0 16 16" aria-hidden="true">
            <g class={`map-way-${tone}`}>
              <path d="M0 8h16" stroke-width="2" />
            </g>
          </svg>
          {title}
        </li>
      ))}
      {Object.entries(hasLatencies ? LATENCY_SHADES : {}).map(([shade, title]) => (
        <li key={shade}>
          <svg class="map-icon map-land" viewBox="0 0 16 16" aria-hidden="true">
            <path d="M1 3h14v10H1Z" data-shade={shade} />
          </svg>
          {title}
        </li>
      ))}
    </ul>
  );
}
