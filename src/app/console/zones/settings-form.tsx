// SPDX-License-Identifier: Apache-2.0
/**
 * The dialog that changes the settings of a zone that was created by API. If somebody else saves
 * first, it shows their changes and lets the user save again.
 */

import { useState } from "preact/hooks";
import { apiCall, type BodyOf } from "../../../base/common/api.ts";
import type { ResourceDocument } from "../../../features/zones/schemas.ts";
import { type Answer, errorToRefusal, request } from "../data/client.ts";
import { sendApiChange } from "../data/documents.ts";
import { openDialog, showMessage } from "../parts/dialog.tsx";
import { Check, Field, Form, type Values } from "../parts/form.tsx";
import { Notice } from "../parts/layout.tsx";
import { absentText, bareName } from "../parts/words.ts";
import {
  buildSettingsChange,
  SETTINGS,
  type Setting,
  settingToFieldText,
} from "./settings-values.ts";

/** The settings of a zone, with the ETag that identifies their version. */
type Version = Answer<ResourceDocument>;

export function openZoneSettingsDialog(seen: Version): void {
  openDialog({
    title: `Settings of ${bareName(seen.data.zone)}`,
    isWide: true,
    content: (close) => <SettingsForm seen={seen} close={close} />,
  });
}

/**
 * `seen` is the version that the form started from. After a conflict, `theirs` is the current one.
 */
function SettingsForm({ seen, close }: { seen: Version; close: () => void }) {
  const { zone, role, settings } = seen.data;
  const [theirs, setTheirs] = useState<Version | null>(null);
  const [hasPrimaries, setPrimaries] = useState(role === "secondary");
  const params = { zone };
  // A primary that gets primaries becomes a secondary, and its records are deleted.
  const losesRecords = hasPrimaries && (theirs ?? seen).data.role === "primary";

  const save = async (values: Values): Promise<void> => {
    const body = buildSettingsChange(settings, values);
    if (losesRecords && "primaries" in body.settings && !values["loses"])
      throw new Error("Confirm that the records are deleted, or leave the primaries empty.");

    try {
      const ifMatch = (theirs ?? seen).tag;
      const { data } = await sendApiChange(
        apiCall("editZoneSettings", { params, body: body as BodyOf<"editZoneSettings">, ifMatch }),
      );
      close();
      showMessage(`The settings of ${bareName(zone)} are in force.${absentText(data)}`);
    } catch (error) {
      if (errorToRefusal(error).status !== 412) throw error;
      setTheirs(await request(apiCall("getZoneSettings", { params })));
    }
  };

  return (
    <Form
      submit={theirs === null ? "Save" : "Save my changes too"}
      onCancel={close}
      onChange={(values) => setPrimaries(!/^\s*(none)?\s*$/.test(values["settings.primaries"]!))}
      onSubmit={save}
    >
      <p class="hint">
        An empty field has the value of <code>zoneDefaults</code>. Write <code>none</code> for an
        empty list.
      </p>
      <div class="columns zones-fields">
        {SETTINGS.map((setting) => (
          <SettingField key={setting.key} setting={setting} value={settings[setting.key]} />
        ))}
      </div>
      {losesRecords && (
        <Notice tone="bad">
          <Check
            name="loses"
            label="Delete its records: a secondary has only those of its primaries"
          />
        </Notice>
      )}
      {role === "secondary" && !hasPrimaries && (
        <Notice>The zone becomes a primary, with the records that it has now.</Notice>
      )}
      {theirs && <Conflict key={theirs.tag} seen={seen.data} theirs={theirs.data} />}
    </Form>
  );
}

function SettingField({ setting, value }: { setting: Setting; value: unknown }) {
  const { key, label, kind, hint, choices } = setting;
  const offered = Object.entries({ "": "Default", ...choices });
  return (
    <Field
      label={label}
      name={`settings.${key}`}
      initial={settingToFieldText(setting, value)}
      hint={hint}
      {...(kind === "rules" && { rows: 2 })}
      {...(choices && { choices: offered.map(([value, title]) => ({ value, title })) })}
    />
  );
}

const scrollIntoView = (element: HTMLElement | null): void =>
  element?.scrollIntoView({ block: "center" });

function Conflict({ seen, theirs }: { seen: ResourceDocument; theirs: ResourceDocument }) {
  const dnssec: Setting = { key: "dnssec", label: "DNSSEC", kind: "word" };
  const changes = [...SETTINGS, dnssec].flatMap((setting) => {
    const [oldText, newText] = [seen, theirs].map(
      ({ settings }) => settingToFieldText(setting, settings[setting.key]) || "default",
    );
    return oldText === newText
      ? []
      : `${setting.label}: ${newText} (was ${oldText})`.replaceAll("\n", ", ");
  });
  return (
    <div ref={scrollIntoView} class="notice notice-warn" role="alert">
      <p>
        <strong>Somebody else has changed this zone meanwhile.</strong> Nothing is saved yet. If you
        save, only the fields that you have changed are replaced.
      </p>
      <ul>
        {(changes.length > 0 ? changes : ["Its attributes"]).map((text) => (
          <li key={text}>{text}</li>
        ))}
      </ul>
    </div>
  );
}
