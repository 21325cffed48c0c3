// SPDX-License-Identifier: Apache-2.0
/** TSIG keys whose secret a server lacks. A setting that names one is valid, and yet that server answers BADKEY. */
import type { Note, SurveyPart } from "../../control/survey.ts";
import type { Host } from "../../host/service.ts";
import { remoteAt } from "../../resource/address-remote.ts";
import { resourceOf } from "../../resource/changes.ts";
import type { DesiredState, TsigKey, Zone, ZoneTransfer } from "../../resource/types.ts";

type Server = Pick<Host, "configuration" | "services" | "data">;

/** The answer of this server to the survey: a note for the id of each such key. */
export function missingSecrets({ configuration }: Pick<Host, "configuration">): SurveyPart {
  const faults = configuration.state.credentialFaults.filter(({ key }) => key === "SECRET_FILE");
  const files = new Set(faults.map(({ place }) => place.file));
  const isMissing = ({ secret, secretFile }: TsigKey): boolean =>
    secret === "" && (secretFile === "" || files.has(secretFile));
  const keys = configuration.desired().keys.filter(isMissing);
  return { sums: new Map(), notes: new Map(keys.map(({ id }) => [id, NOTE])) };
}

const NOTE: Note = { text: "", rank: 0 };

/** One for each key of the zone that a server or follower lacks. They name no file, since the caller may be a customer. */
export async function secretWarnings(host: Server, { apex, transfer }: Zone): Promise<string[]> {
  const state = host.configuration.desired();
  const named = new Set(keysOf(transfer, state));
  const keys = state.keys.filter(({ id, secret }) => secret === "" && named.has(id));
  if (keys.length === 0) return [];
  // Only a file can be missing on one server alone.
  const hasFiles = keys.some(({ secretFile }) => secretFile !== "");
  const survey = hasFiles ? await host.services.survey({ topic: "secrets" }) : null;
  const own = missingSecrets(host).notes!;
  const here = { servers: [host.data.node.name], count: 1 };
  return keys.flatMap(({ id, secretFile }) => {
    const lack = survey?.notes.get(id) ?? (own.has(id) && here);
    if (!lack) return [];
    const more = lack.count - lack.servers.length;
    const where = `${lack.servers.join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
    const why =
      secretFile === "" ? "the API has no such key" : `its secret cannot be read on ${where}`;
    return `${apex}: transfers, updates and NOTIFY with the key ${id} can fail, because ${why}`;
  });
}

function keysOf(transfer: ZoneTransfer, state: DesiredState): (string | null)[] {
  const { primaries, notify, allowTransfer, allowNotify, allowUpdate, catalog } = transfer;
  const remotes = [...primaries, ...notify].flatMap(
    (id) => resourceOf(state.remotes, id) ?? remoteAt(id) ?? [],
  );
  const members = catalog ? [catalog.members, ...catalog.groups.map((one) => one.template)] : [];
  return [
    ...[...remotes, ...allowTransfer, ...allowNotify, ...allowUpdate].map(({ key }) => key),
    ...members.flatMap((template) => keysOf(template.transfer, state)),
  ];
}
