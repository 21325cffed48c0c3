// SPDX-License-Identifier: Apache-2.0
/**
 * Collects from the transfer threads of all servers and followers which serials they have sent, for
 * src/features/transfers/transfer-signs.ts. Each serial travels as the key of a sum.
 */
import type { Cluster } from "../../cluster/access.ts";
import { openLine } from "../../cluster/signed/line.ts";
import { type AskSent, SENT_LINE } from "../../runtime/dataplane/transfer-link.ts";
import type { SentSerial } from "../../serving/transfer/sent-serials.ts";
import { addSum, type Sums, type SurveyPart } from "../../state/documents/survey.ts";

export function openSentSurvey(stateFolder: string, cluster: Pick<Cluster, "survey">) {
  const askAll: AskSent = async (zones) => {
    const { sums } = await cluster.survey({ topic: "sent", zones })!;
    return Array.from(sums.keys(), (key): SentSerial => {
      const [zoneIndex, client = "", serial] = key.split(" ");
      return [zones[Number(zoneIndex)] ?? "", client, Number(serial) >>> 0];
    });
  };
  const line = openLine(stateFolder, askAll, SENT_LINE);

  return {
    async answer(zones: readonly string[]): Promise<SurveyPart> {
      const sums: Sums = new Map();
      for (const [apex, client, serial] of await (line.ask as AskSent)(zones))
        addSum(sums, `${zones.indexOf(apex)} ${client} ${serial}`, 1);
      return { sums };
    },
    close: line.close,
  };
}
