// SPDX-License-Identifier: Apache-2.0
/**
 * The notices at the top of a zone's page. They explain what is wrong with the zone, how that
 * affects clients, and what to do.
 */
import type { ZoneStatus } from "../../../state/documents/documents.ts";
import { href } from "../data/address.ts";
import { Notice } from "../parts/layout.tsx";
import { Ago, Marked } from "../parts/values.tsx";
import { bareName, countText } from "../parts/words.ts";
import { ActionButton } from "./actions.tsx";
import {
  describeSigningState,
  type Finding,
  fragmentToSentence,
  parseZoneFinding,
} from "./words.ts";

const FINDINGS_SHOWN = 5;

export function ZoneTroubles({ zone, tab }: { zone: ZoneStatus; tab: string }) {
  const findings = zone.faults.map(parseZoneFinding);
  const [signing, signingTone] = zone.dnssec ? describeSigningState(zone.dnssec) : ["", ""];
  const failed = zone.aliases?.filter(({ state }) => state === "failed") ?? [];
  const targets = [...new Set(failed.map(({ target }) => target))];
  const link = (path: string) => <a href={href(["zones", bareName(zone.zone), path])}>Details</a>;
  const isHealthy = zone.state === "loaded" || zone.state === "loading";

  return (
    <>
      {(!isHealthy || zone.secondary?.error) && <Unserved zone={zone} findings={findings} />}
      {isHealthy && findings.length > 0 && (
        <details class="zones-warnings">
          <summary>{countText(findings.length, "warning")} about its records</summary>
          <Findings findings={findings} />
        </details>
      )}
      {zone.catalog?.broken && (
        <Notice tone="warn">
          <p>
            <strong>The catalog is not valid, so its members stay as they are.</strong>{" "}
            {fragmentToSentence(zone.catalog.broken)}
          </p>
        </Notice>
      )}
      {tab !== "dnssec" && (signingTone === "bad" || signingTone === "warn") && (
        <Notice tone={signingTone}>
          <p>
            <strong>DNSSEC: {signing}.</strong> {link("dnssec")}
          </p>
        </Notice>
      )}
      {tab !== "steered" && targets.length > 0 && (
        <Notice tone="bad">
          <p>
            <strong>ALIAS records are answered with SERVFAIL.</strong> No address is known for{" "}
            {targets.length === 1 ? bareName(targets[0]!) : countText(targets.length, "target")}.{" "}
            {link("steered")}
          </p>
        </Notice>
      )}
    </>
  );
}

function buildHeadline({ state, serial, source }: ZoneStatus): string {
  if (state === "expired") return "This zone has expired: its clients get SERVFAIL.";
  if (state === "stale") return `The latest version is refused. Serial ${serial} is still served.`;
  if (state === "loaded") return `Transfers fail. Serial ${serial} is still served.`;
  return `This zone is not served${source === "secondary" ? ": no transfer has succeeded" : ""}.`;
}

function Unserved({ zone, findings }: { zone: ZoneStatus; findings: readonly Finding[] }) {
  const { state, secondary } = zone;
  const errors = findings.filter(({ isError }) => isError);
  // For a secondary, a finding without a line only repeats that nothing was received, so it is left
  // out.
  const shown = (errors.length > 0 ? errors : findings).filter(
    ({ line }) => line > 0 || zone.source !== "secondary" || state === "stale",
  );
  const hasFile = zone.source !== "secondary" && zone.file !== "";

  return (
    <Notice tone={state === "stale" || state === "loaded" ? "warn" : "bad"}>
      <div class="zones-trouble">
        <div class="stack">
          <p>
            <strong>{buildHeadline(zone)}</strong>{" "}
            {secondary?.expiresAt && state !== "expired" && (
              <>
                It expires <Ago at={secondary.expiresAt} />.
              </>
            )}
            {hasFile && shown.length > 0 && "Correct the file."}
          </p>
          {secondary?.error && <p>The last try: {secondary.error}.</p>}
          {shown.length > 0 && <Findings findings={shown.slice(0, FINDINGS_SHOWN)} />}
          {shown.length > FINDINGS_SHOWN && (
            <details>
              <summary>{shown.length - FINDINGS_SHOWN} more</summary>
              <Findings findings={shown.slice(FINDINGS_SHOWN)} />
            </details>
          )}
        </div>
        {secondary && <ActionButton zone={zone} action="refresh" />}
        {hasFile && <ActionButton zone={zone} action="reload" />}
      </div>
    </Notice>
  );
}

function Findings({ findings }: { findings: readonly Finding[] }) {
  return (
    <ul>
      {findings.map(({ file, line, text }, i) => (
        <li key={i}>
          {file !== "" && <code>{file}</code>}
          {line > 0 && `, line ${line}`}
          {file !== "" && ": "}
          <Marked text={text} />
        </li>
      ))}
    </ul>
  );
}
