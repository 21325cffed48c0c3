// SPDX-License-Identifier: Apache-2.0
/**
 * The buttons of a zone's DNSSEC tab. They turn signing on and off, begin a key rollover, and
 * confirm that the parent zone has added or removed the DS.
 */

import { apiCall, type BodyOf } from "../../../base/common/api.ts";
import type { DnssecDocument } from "../../../features/dnssec/schemas.ts";
import type { ZoneStatus } from "../../../state/documents/documents.ts";
import { sendApiChange } from "../data/documents.ts";
import { Field, type Values } from "../parts/form.tsx";
import { Notice } from "../parts/layout.tsx";
import { absentText } from "../parts/words.ts";
import { ZoneDialogButton } from "./actions.tsx";

type Props = { zone: ZoneStatus; dnssec: DnssecDocument };

/**
 * Turns signing on or off. Only zones that were created by API offer it; others are set in the
 * configuration. `isSigned` is true if the zone still has its keys, as while signing is being
 * turned off.
 */
export function SwitchButton({
  zone,
  to,
  isSigned = false,
}: {
  zone: ZoneStatus;
  to: "on" | "off";
  isSigned?: boolean;
}) {
  if (zone.origin !== "api") return null;

  const send = async (values: Values): Promise<string> => {
    // The setting is "on", "off", or the id of a signing policy.
    const body = { settings: { dnssec: values["settings.dnssec"]?.trim() || to } };
    const call = apiCall("editZoneSettings", { params: { zone: zone.zone }, body });
    const { data } = await sendApiChange(call);
    const message = to === "on" ? "Signing is turned on." : "Signing ends when the DS is gone.";
    return message + absentText(data);
  };

  if (to === "off") {
    return (
      <ZoneDialogButton
        needs="editZoneSettings"
        zone={zone}
        title="Turn signing off"
        isDangerous
        send={send}
      >
        <p>
          The zone stays signed until its parent has no DS any more, and caches have dropped it. So
          no resolver rejects it meanwhile. This page says when to remove the DS at your registrar.
        </p>
        <p>Until then you can turn signing on again, with the same keys.</p>
      </ZoneDialogButton>
    );
  }
  return (
    <ZoneDialogButton
      needs="editZoneSettings"
      zone={zone}
      title="Turn signing on"
      isPrimary
      send={send}
    >
      <p>
        {isSigned
          ? "The zone keeps its keys. If you have removed the DS, give it to the registrar again."
          : "The zone is signed at once. Nothing changes for resolvers until the parent has the DS. Back up the state folder, which has the private keys, before you publish it."}
      </p>
      {!isSigned && (
        <Notice tone="warn">
          <p>
            If another provider signs this zone now, import its keys first, with{" "}
            <code>azimuth dnssec import</code>.
          </p>
        </Notice>
      )}
      <Field
        label="Signing policy"
        name="settings.dnssec"
        hint="Optional: an id of the section signing. Without one the zone gets a single ECDSA key, and NSEC."
      />
    </ZoneDialogButton>
  );
}

/** A rollover can begin only while the zone is signed and no other procedure runs. */
export function RollButton({ zone, dnssec: { phase, keys } }: Props) {
  if (phase !== "secure" && phase !== "awaiting-ds") return null;
  const hasZsk = keys.some(({ role }) => role === "zsk");
  const choices = [
    ...(hasZsk ? [{ value: "zsk", title: "The zone-signing key (the DS stays)" }] : []),
    { value: "ksk", title: `The ${hasZsk ? "key-signing" : "single"} key (the DS changes)` },
    /** 13 is ECDSA P-256, the default. */
    ...(keys.some(({ algorithm }) => algorithm !== 13)
      ? [{ value: "algorithm", title: "The algorithm (the DS changes)" }]
      : []),
  ];

  const send = async ({ key }: Values): Promise<string> => {
    await sendApiChange(
      apiCall("rollKey", { params: { zone: zone.zone }, body: { key } as BodyOf<"rollKey"> }),
    );
    return "The rollover has begun.";
  };

  return (
    <ZoneDialogButton
      needs="rollKey"
      zone={zone}
      title="Roll a key"
      submit="Begin the rollover"
      send={send}
    >
      <Field label="Replace" name="key" choices={choices} />
      <p>
        The old key stays until no resolver needs it. All steps are automatic, except for a change
        of the DS at your registrar. This page says when that is due.
      </p>
    </ZoneDialogButton>
  );
}

/**
 * Lets the operator confirm what the parent zone has: the new DS, or none while signing is being
 * turned off ("unsigning").
 */
export function ConfirmButton({ zone, dnssec: { phase } }: Props) {
  const isGone = phase === "unsigning";
  const send = async ({ ttlSecs = "" }: Values): Promise<string> => {
    // Text that is not a number is sent unchanged, so that the server reports the error at the
    // field.
    const ttl = /^\s*\d+\s*$/.test(ttlSecs) ? Number(ttlSecs) : ttlSecs.trim() || undefined;
    const body = { ds: isGone ? "gone" : "seen", ttlSecs: ttl } as BodyOf<"confirmDs">;
    await sendApiChange(apiCall("confirmDs", { params: { zone: zone.zone }, body }));
    return "Your confirmation is accepted.";
  };

  const title = isGone ? "Confirm that the DS is gone" : "Confirm the DS";
  return (
    <ZoneDialogButton
      needs="confirmDs"
      zone={zone}
      title={title}
      submit="Confirm"
      isDangerous={phase !== "awaiting-ds"}
      send={send}
    >
      <p>Azimuth asks the parent by itself. This is needed only if it cannot reach its servers.</p>
      <Notice tone="warn">
        <p>
          Confirm only if all servers of the parent have {isGone ? "no DS" : "this DS and no other"}
          . Otherwise validating resolvers may reject the zone.
        </p>
      </Notice>
      <Field
        label="TTL of the DS at the parent, in seconds"
        name="ttlSecs"
        hint="Optional. If it was never seen, a day is assumed."
      />
    </ZoneDialogButton>
  );
}
