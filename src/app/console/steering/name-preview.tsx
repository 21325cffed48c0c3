// SPDX-License-Identifier: Apache-2.0
/**
 * The preview in the dialog "Steer a name": a world map and tables that show which clients will go
 * to which POP. The map of the overview is not used, because it shows traffic and health, which a
 * new name does not have yet. This one colours each country by its POP.
 */
import { describeSharedPool } from "../../../base/common/shared-pool-text.ts";
import type { NameResult } from "../../../state/documents/schema-steered-name.ts";
import { countryOf, targetText } from "../overview/clients.ts";
import { outlines } from "../overview/land.ts";
import { MAP_HEIGHT, MAP_WIDTH, project } from "../overview/projection.ts";
import { Table } from "../parts/table.tsx";
import { bareName, regionText } from "../parts/words.ts";
import { TriedProbes, Warnings } from "./trial-view.tsx";

/** The number of `--series-N` colours in parts/theme.css. */
const COLOURS = 10;

export function NameSummary({ result, needsForce }: { result: NameResult; needsForce: boolean }) {
  const { name, warnings } = result;
  return (
    <>
      <p>
        <strong>Clients of {bareName(name)} will go to these places.</strong>{" "}
        <span class="soft">{healthText(result)}</span>
      </p>
      <TriedProbes probes={result.probes} />
      <Warnings warnings={warnings} needsForce={needsForce} />
    </>
  );
}

function healthText({ probe, sharedPool, copiedPolicy }: NameResult): string {
  if (sharedPool !== undefined) return describeSharedPool(sharedPool, copiedPolicy);
  if (probe === "") return "Without a probe, an address that fails stays in the answers.";
  return `Each address is probed with ${probe}. If it fails, its clients get the next one.`;
}

export function WhoGoesWhere({ result }: { result: NameResult }) {
  const { addresses, continents } = result;
  const pops = [...new Set(addresses.map(({ pop }) => pop))];
  const colourOf = (pop: string) => ({ "--pop": `var(--series-${pops.indexOf(pop) % COLOURS})` });
  return (
    <>
      <PreviewMap result={result} colourOf={colourOf} />
      <p class="hint">A country whose states go to different places has a dot for each state.</p>
      <div class="steering-tables">
        <Table
          label="Addresses"
          rows={addresses}
          keyOf={({ address }) => address}
          empty=""
          columns={[
            { title: "Address", kind: "name", cell: ({ address }) => address },
            {
              title: "POP",
              cell: ({ pop }) => (
                <span class="steering-pop" style={colourOf(pop)}>
                  {pop}
                </span>
              ),
            },
            {
              title: "Place",
              cell: ({ place, isProposed }) => (
                <>
                  {place}
                  {isProposed && <p class="warn">proposed from the address</p>}
                </>
              ),
            },
          ]}
        />
        <Table
          label="Clients"
          rows={continents}
          keyOf={({ continent }) => continent}
          empty=""
          columns={[
            { title: "Clients in", kind: "name", cell: ({ continent }) => continent },
            { title: "Go to", cell: targetText },
          ]}
        />
      </div>
    </>
  );
}

function PreviewMap(props: {
  result: NameResult;
  colourOf: (pop: string) => Record<string, string>;
}) {
  const { result, colourOf } = props;
  // A region is coloured by its first POP, which has the largest share, and serves IPv4 if the
  // families differ.
  const regions = result.destinations.flatMap((to) =>
    to.pops.length === 0
      ? []
      : to.regions.map((region) => ({ ...region, to, pop: to.pops[0]!.pop })),
  );
  const byCountry = Map.groupBy(regions, ({ region }) => countryOf(region));
  byCountry.delete("");

  // A country whose regions go to different POPs stays uncoloured, and each of its regions
  // (`states`) gets a dot.
  const isSplit = (countryRegions: typeof regions): boolean =>
    countryRegions.some(({ pop }) => pop !== countryRegions[0]!.pop);
  const states = [...byCountry.values()].filter(isSplit).flat();
  const pops = new Map(result.addresses.map((address) => [address.pop, address]));

  return (
    <svg
      class="steering-map"
      viewBox={`0 0 ${MAP_WIDTH} ${MAP_HEIGHT}`}
      role="img"
      aria-label="Map of where clients go. The tables below have the same data."
    >
      {Object.entries(outlines).map(([code, d]) => {
        const countryRegions = byCountry.get(code);
        if (countryRegions === undefined || isSplit(countryRegions))
          return <path key={code} d={d} />;
        // The title names the country: the first five characters of a region, such as `NA/US`.
        const [{ pop, region, to }] = countryRegions as [(typeof countryRegions)[0]];
        return (
          <path key={code} d={d} style={colourOf(pop)} data-country={code} data-pop={pop}>
            <title>{`${regionText(region.slice(0, 5))}: ${targetText(to)}`}</title>
          </path>
        );
      })}
      {states.map(({ region, latitude, longitude, pop, to }) => {
        if (latitude === null || longitude === null) return null;
        const { x, y } = project(latitude, longitude);
        return (
          <circle key={region} cx={x} cy={y} r={7} style={colourOf(pop)}>
            <title>{`${regionText(region)}: ${targetText(to)}`}</title>
          </circle>
        );
      })}
      {Array.from(pops, ([pop, { latitude, longitude }]) => {
        const { x, y } = project(latitude, longitude);
        return (
          <g key={pop} transform={`translate(${x} ${y})`} style={colourOf(pop)}>
            <circle r={16} />
            <text y={-26}>{pop}</text>
          </g>
        );
      })}
    </svg>
  );
}
