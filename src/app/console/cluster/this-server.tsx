// SPDX-License-Identifier: Apache-2.0
/**
 * The card "This server": status, threads and reload faults of the server that serves the console,
 * with a button to reload its configuration.
 */
import { apiCall } from "../../../base/common/api.ts";
import type { StatusDocument } from "../../../state/documents/documents.ts";
import { useMay } from "../data/caller.ts";
import { sendApiChange, useDocument } from "../data/documents.ts";
import { showMessage } from "../parts/dialog.tsx";
import { useAction } from "../parts/form.tsx";
import { Card, Facts } from "../parts/layout.tsx";
import { Await, Problem } from "../parts/problem.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { Ago, Badge, Bar, useNow } from "../parts/values.tsx";
import { countText, durationText, numberText } from "../parts/words.ts";
import { Findings } from "./common.tsx";

type Thread = StatusDocument["threads"][number];

const MIB = 1024 * 1024;

export function ThisServer() {
  const status = useDocument(apiCall("getStatus"));
  const { run, isBusy, error } = useAction();
  const reload = async (): Promise<void> => {
    await sendApiChange(apiCall("reload"));
    showMessage("The configuration and the zone files were read again, and are in force.");
  };

  const button = useMay()("reload") && (
    <button type="button" aria-disabled={isBusy} onClick={() => run(reload)}>
      {isBusy ? "Reloading…" : "Reload"}
    </button>
  );

  return (
    <Card title="This server" actions={button}>
      {/* The reasons of a refused reload are among the faults below. */}
      <Problem error={error} isBrief={(status.data?.faults.length ?? 0) > 0} />
      <Await of={status}>{(data) => <Status status={data} />}</Await>
    </Card>
  );
}

function Status({ status }: { status: StatusDocument }) {
  // `live` and `ready` are the results of the liveness and readiness checks. `faults` has the
  // errors and warnings of the last reload, as lines of text.
  const { ready, live, faults, threads } = status;
  const reasons = [...new Set([...live.reasons, ...ready.reasons])];
  const warnings = (ready.warnings ?? []).filter((line) => !faults.includes(line));
  // The line of an error has the word "error" before its code in capitals.
  const hasErrors = faults.some((line) => /(^| )error [A-Z_]+/.test(line));
  const troubledThreads = threads.filter(
    (thread) => thread.state !== "running" || thread.restarts > 0,
  ).length;

  return (
    <>
      <Findings tone="bad" title="Not ready for traffic" lines={reasons} />
      <Findings
        tone={hasErrors ? "bad" : "warn"}
        title={`${hasErrors ? "Errors" : "Warnings"} of the last reload`}
        lines={faults}
      />
      <Findings tone="warn" title="Needs attention" lines={warnings} />
      <Facts facts={{ ...programFacts(status, useNow()), ...networkFacts(status) }} />
      <details class="cl-threads">
        <summary>
          {countText(threads.length, "thread")}
          {troubledThreads > 0 && (
            <strong class="warn">, {troubledThreads} restarted or not running</strong>
          )}
        </summary>
        <Table
          label="Threads"
          columns={THREAD_COLUMNS}
          rows={threads}
          keyOf={({ name }) => name}
          toneOf={({ restarts }) => (restarts > 0 ? "warn" : "")}
          empty="No thread is known yet."
        />
      </details>
    </>
  );
}

const THREAD_COLUMNS: readonly Column<Thread>[] = [
  { title: "Thread", kind: "name", cell: ({ name }) => name },
  { title: "State", cell: ({ state }) => state },
  { title: "Restarts", kind: "number", cell: ({ restarts }) => numberText(restarts) },
  { title: "Queries", kind: "number", cell: ({ queries }) => numberText(queries) },
  { title: "Dropped", kind: "number", cell: ({ dropped = 0 }) => numberText(dropped) },
];

function programFacts(status: StatusDocument, nowMs: number) {
  const { ready, tableOctetsUsed: used, tableOctetsMax: max, endpoints, xdp } = status;
  const usedFraction = used / max;
  return {
    Name: status.name,
    State: <Badge tone={ready.ok ? "good" : "bad"}>{ready.ok ? "ready" : "not ready"}</Badge>,
    Version: status.version,
    Uptime: durationText(Math.max(0, nowMs - Date.parse(status.startedAt)) / 1000),
    Kernel: status.kernel === "native" ? "native (C++)" : "TypeScript",
    XDP: xdp && (xdp.refusal ?? `${xdp.mode} mode`),
    Zones: numberText(status.zones),
    Endpoints:
      endpoints.total > 0 && `${numberText(endpoints.up)} of ${numberText(endpoints.total)} up`,
    "Table memory": (
      <>
        <Bar part={usedFraction} tone={usedFraction > 0.9 ? "warn" : ""} />
        <p class="cl-aside">
          {numberText(used / MIB)} of {numberText(max / MIB)} MiB
        </p>
      </>
    ),
    "Table version": `${status.revision}${status.source === "live" ? "" : ", from the saved table"}`,
  };
}

function networkFacts({ listen, api, anycast, socketDrops = 0 }: StatusDocument) {
  return {
    "Listens on":
      listen.length === 0 ? "nothing" : listen.map((listener) => <p key={listener}>{listener}</p>),
    "Certificate of the API": api && (
      <span title={`SHA-256 ${api.certificate.fingerprint}`}>
        expires <Ago at={api.certificate.expiresAt} />
        {api.certificate.selfSigned && <p class="cl-aside">self-signed</p>}
      </span>
    ),
    Anycast: anycast && (
      <>
        <Badge tone={anycast.state === "announced" ? "good" : "warn"}>{anycast.state}</Badge>{" "}
        <Ago at={anycast.since} />
        <p class="cl-aside">{anycast.reason}</p>
      </>
    ),
    "Dropped by full buffers": socketDrops > 0 && countText(socketDrops, "datagram"),
  };
}
