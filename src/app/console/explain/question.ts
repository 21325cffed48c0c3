// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the question of the tab Explain between its two forms. The page address holds the
 * parameters of the API (`Parameters`). The form (`QuestionForm`) has a single field for the client, which
 * takes an IP address, a subnet or a region.
 */
import { addressFromText, addressText } from "../../../base/common/address.ts";

export interface QuestionForm {
  readonly name: string;
  readonly type: string;
  readonly client: string;
  readonly resolver: string;
  readonly transport: string;
}

export type Parameters = Readonly<
  Record<"name" | "type" | "client" | "subnet" | "region" | "transport", string>
>;

export function queryToQuestionForm(query: URLSearchParams): QuestionForm {
  const get = (key: string): string => query.get(key) ?? "";
  return {
    name: get("name"),
    type: get("type") || "A",
    client: get("region") || get("subnet") || get("client"),
    resolver: get("subnet") === "" ? "" : get("client"),
    transport: get("transport") || "udp",
  };
}

/**
 * A mistyped address must not be taken for a region, so that the API can report what is wrong with
 * it.
 */
const isAddressLike = (text: string): boolean => /^\d[\d./]*$|^[\da-f]*:/i.test(text);

export function questionFormToParameters(typed: QuestionForm): Parameters {
  const [client, resolver] = [typed.client.trim(), typed.resolver.trim()];
  const common = {
    name: typed.name.trim(),
    type: typed.type.trim().toUpperCase(),
    transport: typed.transport === "udp" ? "" : typed.transport,
    client: resolver,
    subnet: "",
    region: "",
  };

  if (client === "") return common;
  if (!isAddressLike(client)) return { ...common, client: "", region: client };
  if (!client.includes("/") && resolver === "") return { ...common, client };
  return { ...common, subnet: hostToSubnet(client) };
}

/**
 * Turns a host address into a subnet by clearing its host bits. The default length is /24 or /56,
 * as resolvers use.
 */
function hostToSubnet(text: string): string {
  const [, host = "", length] = /^([^/]*)(?:\/(\d+))?$/.exec(text) ?? [];
  const octets = addressFromText(host);
  if (octets === null) return text;
  const bits = Number(length ?? (octets.length === 4 ? 24 : 56));
  const masked = octets.map(
    (octet, i) => octet & (0xff00 >> Math.min(8, Math.max(0, bits - 8 * i))),
  );
  return `${addressText(masked)}/${bits}`;
}

/** Returns the form field that an API parameter came from, so that an error can be shown there. */
export function findFieldOfParameter(
  parameter: string,
  { client, subnet }: Parameters,
  typed: QuestionForm,
): string {
  if (parameter === "subnet" || parameter === "region") return "client";
  const isResolver = subnet !== "" || client !== typed.client.trim();
  return parameter === "client" && isResolver ? "resolver" : parameter;
}
