// SPDX-License-Identifier: Apache-2.0
/**
 * The tab "DNSSEC" of a zone. It shows the progress of signing or of a rollover, the next step and
 * whether the operator must take it, the DS for the registrar, and the keys.
 */

import { apiCall } from "../../../base/common/api.ts";
import type { DnssecDocument } from "../../../features/dnssec/schemas.ts";
import type { ZoneStatus } from "../../../state/documents/documents.ts";
import { useDocument } from "../data/documents.ts";
import { Card, Facts, Notice } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { Ago, Badge, Copy, Marked } from "../parts/values.tsx";
import { durationText, numberText } from "../parts/words.ts";
import { ConfirmButton, RollButton, SwitchButton } from "./dnssec-actions.tsx";
import {
  algorithmText,
  dnskeyFields,
  dsFields,
  findSigningProcedure,
  keysForParent,
} from "./dnssec-steps.ts";
import { describeSigningState, fragmentToSentence } from "./words.ts";

type Key = DnssecDocument["keys"][number];
type Props = { zone: ZoneStatus; dnssec: DnssecDocument };

export function DnssecTab({ zone }: { zone: ZoneStatus }) {
  const isSigned = zone.dnssec !== undefined && zone.dnssec.phase !== "off";
  const loaded = useDocument(
    isSigned ? apiCall("getDnssec", { params: { zone: zone.zone } }) : null,
  );
  if (!isSigned) return <Unsigned zone={zone} />;

  return (
    <Await of={loaded}>
      {(dnssec) => (
        <>
          {dnssec.problems.map((text) => (
            <Notice key={text} tone={describeSigningState(dnssec)[1] === "bad" ? "bad" : "warn"}>
              <p>
                <Marked text={fragmentToSentence(text)} />
              </p>
            </Notice>
          ))}
          <Progress zone={zone} dnssec={dnssec} />
          {keysForParent(dnssec).map((key) => (
            <ForRegistrar key={key.id} zone={zone.zone} of={key} />
          ))}
          {dnssec.keys.length > 0 && <Keys zone={zone} dnssec={dnssec} />}
        </>
      )}
    </Await>
  );
}

function Unsigned({ zone }: { zone: ZoneStatus }) {
  return (
    <Card title="Azimuth does not sign this zone" actions={<SwitchButton zone={zone} to="on" />}>
      <p>
        With DNSSEC, resolvers can verify that an answer comes from you. Azimuth makes the keys,
        signs every change and every steered answer, and renews the signatures. You give one DS
        record to your registrar, when this page shows it.
      </p>
      <p class="soft">
        Signatures that come with its file or from its primaries are served as they are.
      </p>
      <ConfigurationHint zone={zone} to="on" />
    </Card>
  );
}

function ConfigurationHint({ zone: { origin }, to }: { zone: ZoneStatus; to: "on" | "off" }) {
  if (origin === "api") return null;
  return (
    <p class="soft">
      To turn signing {to}, write <code>dnssec: {to}</code> in the row of{" "}
      {origin === "catalog" ? "its catalog" : "this zone"} in <code>azimuth.yaml</code>.
    </p>
  );
}

function Progress({ zone, dnssec }: Props) {
  const { title, steps, at } = findSigningProcedure(dnssec.phase);
  const [state, tone] = describeSigningState(dnssec);
  // `dnssec.step` numbers the latest state of the keys, and `servedStep` the one that this server
  // serves.
  return (
    <Card title={title} actions={<Badge tone={tone}>{state}</Badge>}>
      <ol class="zones-steps">
        {steps.map((step, i) => (
          <li
            key={step}
            class={i < at ? "done" : undefined}
            aria-current={i === at ? "step" : undefined}
          >
            {step}
            {i < at && <span class="unseen"> (done)</span>}
          </li>
        ))}
      </ol>
      <NextStep zone={zone} dnssec={dnssec} />
      {dnssec.waitsFor.length > 0 && (
        <div>
          <h3>Waiting for</h3>
          <ul>
            {dnssec.waitsFor.map((text) => (
              <li key={text}>
                <Marked text={text} />
              </li>
            ))}
          </ul>
        </div>
      )}
      {dnssec.step > dnssec.servedStep && (
        <p class="soft">This server does not serve this step yet.</p>
      )}
    </Card>
  );
}

function NextStep({ zone, dnssec }: Props) {
  const { action, next, nextStep, nextAt, phase } = dnssec;
  if (action !== null) {
    return (
      <Notice tone="warn">
        <div class="zones-trouble">
          <div>
            <p>
              <strong>Next step, for you: {action}.</strong>
            </p>
            <p>
              You do that at your registrar, unless the parent zone follows CDS records.{" "}
              {fragmentToSentence(next)}
            </p>
          </div>
          <ConfirmButton zone={zone} dnssec={dnssec} />
        </div>
      </Notice>
    );
  }
  if (nextAt === null && (phase === "secure" || phase === "off"))
    return <p>There is nothing to do. Signatures are renewed automatically.</p>;

  return (
    <Notice>
      <p>
        <strong>
          Next step, by Azimuth
          {nextAt && (
            <>
              {" "}
              <Ago at={nextAt} />
            </>
          )}
          :
        </strong>{" "}
        {nextStep ?? next}.
      </p>
      {phase === "signing" && (
        <p>
          The DS is shown after that. Until then, resolvers that still have unsigned records would
          reject the zone.
        </p>
      )}
    </Notice>
  );
}

function ForRegistrar({ zone, of: { ds, dnskey } }: { zone: string; of: Key }) {
  const { tag, algorithm, digestType, digest } = dsFields(ds!);
  const { flags, protocol, key } = dnskeyFields(dnskey);
  return (
    <Card title="DS record for the registrar">
      <Copy name="DS record" text={`${zone} IN DS ${ds}`} />
      <div class="zones-facts">
        <Facts facts={{ "Key tag": tag, Algorithm: algorithm, "Digest type": digestType }} />
      </div>
      <Labelled name="Digest" text={digest} />
      <details>
        <summary>If the registrar asks for the public key (DNSKEY)</summary>
        <div class="stack zones-more zones-facts">
          <Copy name="DNSKEY record" text={`${zone} IN DNSKEY ${dnskey}`} />
          <Facts facts={{ Flags: flags, Protocol: protocol, Algorithm: algorithm }} />
          <Labelled name="Public key" text={key} />
        </div>
      </details>
    </Card>
  );
}

function Labelled({ name, text }: { name: string; text: string }) {
  return (
    <div class="zones-labelled">
      <Facts facts={{ [name]: <Copy name={name.toLowerCase()} text={text} /> }} />
    </div>
  );
}

const ROLES = { csk: "Single key", ksk: "Key-signing key", zsk: "Zone-signing key" };

function describeKeyUse({ published, signsKeys, signsZone }: Key): string {
  const signed = [signsKeys && "the keys", signsZone && "the zone"].filter(Boolean).join(" and ");
  return `signs ${signed || "nothing"}${published ? "" : ", not published"}`;
}

const KEY_COLUMNS: readonly Column<Key>[] = [
  { title: "Key tag", kind: "name", cell: ({ tag }) => tag },
  { title: "Role", cell: ({ role }) => ROLES[role] },
  { title: "Algorithm", cell: ({ algorithm }) => algorithmText(algorithm) },
  { title: "Use", cell: describeKeyUse },
  { title: "Since", cell: ({ since }) => <Ago at={since} /> },
];

function Keys({ zone, dnssec }: Props) {
  // `variants` counts the steered answers that are signed in advance, and `denial` is NSEC or
  // NSEC3.
  const { expiresAt, renewsAt, denial, policy, variants, notes } = dnssec;
  const to = dnssec.phase === "unsigning" ? "on" : "off";
  const actions = (
    <>
      <RollButton zone={zone} dnssec={dnssec} />
      <SwitchButton zone={zone} to={to} isSigned />
    </>
  );
  const facts = {
    "Signatures expire": expiresAt && <Ago at={expiresAt} />,
    "Next renewal": renewsAt && <Ago at={renewsAt} />,
    "Proof of absence": denial?.toUpperCase(),
    "TTL of DNSKEY": durationText(dnssec.dnskeyTtlSecs),
    "Signing policy": policy === "on" ? "default" : policy !== "off" && policy,
    "Signed steered answers": variants > 0 && numberText(variants),
  };

  return (
    <Card title="Keys and signatures" actions={actions}>
      <Table
        label="Keys"
        columns={KEY_COLUMNS}
        rows={dnssec.keys}
        keyOf={({ id }) => id}
        empty=""
      />
      <Facts facts={facts} />
      {notes.map((note) => (
        <p key={note} class="soft">
          {fragmentToSentence(note)}
        </p>
      ))}
      <ConfigurationHint zone={zone} to={to} />
    </Card>
  );
}
