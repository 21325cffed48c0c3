// SPDX-License-Identifier: Apache-2.0
/** Formats the table of endpoints, with their addresses, probes and load. */
import { state } from "../../runtime/terminal/state-text.ts";
import { type Cell, cell, tableText } from "../../runtime/terminal/table.ts";
import type { EndpointStatus } from "../../state/documents/documents.ts";

/** Names the probe of an address, such as `web` or `web as x.cdn.example`. */
function describeProbe({ probe = "", host }: EndpointStatus["addresses"][number]): string {
  return host === undefined ? probe : `${probe} as ${host}`;
}

/** Formats the table of endpoints, with a line for each probe of each address. */
export function formatEndpointTable(endpoints: readonly EndpointStatus[], colour: boolean): string {
  if (endpoints.length === 0) return "There are no endpoints.\n";

  const allProbes = endpoints.flatMap(listProbes);
  const hasTls = allProbes.some((probe) => probe.certificateExpiresAt);
  // The column of probe names is left out if it would be the same in every line, unless some probe
  // only observes.
  const showsProbeNames =
    new Set(allProbes.map(describeProbe)).size > 1 ||
    endpoints.some((endpoint) => endpoint.observed);

  const rows = endpoints.flatMap((endpoint) =>
    buildEndpointRows(endpoint, { hasTls, showsProbeNames }),
  );

  return tableText(
    [
      { heading: "ENDPOINT" },
      { heading: "POP" },
      { heading: "STATUS" },
      { heading: "ADDRESS" },
      ...(showsProbeNames ? [{ heading: "ASKED BY" }] : []),
      { heading: "PROBE" },
      { heading: "RTT MS", right: true },
      { heading: "SINCE" },
      ...(hasTls ? [{ heading: "CERTIFICATE" }] : []),
      { heading: "REASON" },
    ],
    rows,
    colour,
  );
}

/** The optional columns of the table of endpoints. */
interface ProbeColumns {
  readonly hasTls: boolean;
  readonly showsProbeNames: boolean;
}

function listProbes(endpoint: EndpointStatus) {
  return [...endpoint.addresses, ...(endpoint.observed ?? [])];
}

function buildEndpointRows(endpoint: EndpointStatus, columns: ProbeColumns): Cell[][] {
  const head = [cell(endpoint.endpoint, "bold"), cell(endpoint.pop), state(endpoint.status)];
  const addresses = buildProbeCells(endpoint, columns);

  const { host, memberOf, unresolved } = endpoint;
  if (unresolved !== undefined) {
    // The host name has no address. Dashes fill the columns before the reason.
    const length = 4 + Number(columns.hasTls) + Number(columns.showsProbeNames);
    const dashes = Array.from({ length }, () => cell("-"));
    return [[...head, ...dashes, cell(unresolved, "warn")]];
  }
  // The addresses of a host name follow as separate endpoints, its members.
  if (host !== undefined && memberOf === undefined) return [[...head, cell(host)]];
  if (addresses.length === 0) return [head];

  // The endpoint's name is shown only beside its first address.
  const blank = [cell(""), cell(""), cell("")];
  return addresses.map((cells, i) => [...(i === 0 ? head : blank), ...cells]);
}

function buildProbeCells(
  endpoint: EndpointStatus,
  { hasTls, showsProbeNames }: ProbeColumns,
): Cell[][] {
  // `listProbes` puts the probes that only observe last.
  return listProbes(endpoint).map((probe, i) => [
    cell(probe.address),
    ...(showsProbeNames
      ? [cell(describeProbe(probe) + (i < endpoint.addresses.length ? "" : " (observes)"))]
      : []),
    state(probe.status),
    cell(probe.rttMs === null ? "-" : probe.rttMs.toFixed(1)),
    cell(probe.since ?? "-"),
    ...(hasTls ? [cell(probe.certificateExpiresAt?.slice(0, 10) ?? "-")] : []),
    cell(probe.reason),
  ]);
}
