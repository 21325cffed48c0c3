// SPDX-License-Identifier: Apache-2.0
/** Every route of the API with a form to try it, made from the OpenAPI description of this server. */
import { urlOf } from "./ask.ts";
import { byId, type Child, make, show } from "./dom.ts";

interface Schema {
  readonly type?: string;
  readonly description?: string;
  readonly enum?: readonly string[];
  readonly default?: unknown;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
}

interface Parameter {
  readonly name: string;
  readonly in: "path" | "query" | "header";
  readonly required: boolean;
  readonly description?: string;
  readonly schema: Schema;
}

interface Operation {
  readonly operationId: string;
  readonly summary: string;
  readonly security: readonly Readonly<Record<string, readonly string[]>>[];
  readonly parameters?: readonly Parameter[];
  readonly requestBody?: {
    readonly content: Readonly<Record<string, { readonly schema: Schema }>>;
  };
  readonly responses: Readonly<Record<string, { readonly description: string }>>;
}

interface Description {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
}

/** A route with its place in the page. */
interface Row {
  readonly words: string;
  readonly element: HTMLElement;
}

const JSON_MEDIA = "application/json";

async function start(): Promise<void> {
  const reply = await fetch(urlOf("/api/v1/openapi.json"));
  if (!reply.ok) throw new Error(`the server answers with status ${reply.status}`);
  const { paths } = (await reply.json()) as Description;
  const rows = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) =>
      rowOf(method.toUpperCase(), path, operation),
    ),
  );
  const find = byId<HTMLInputElement>("find");
  const filter = (): void => {
    const wanted = find.value.toLowerCase();
    for (const { words, element } of rows) element.hidden = !words.includes(wanted);
  };
  byId("operations").removeAttribute("role");
  byId("operations").replaceChildren(...rows.map(({ element }) => element));
  find.addEventListener("input", filter);
  filter();
}

function rowOf(method: string, path: string, operation: Operation): Row {
  const { summary, operationId, parameters = [], requestBody, responses, security } = operation;
  const role = security.flatMap(({ token = [] }) => token).join();
  const form = make("form", { class: "try" }) as HTMLFormElement;
  const body = requestBody?.content[JSON_MEDIA]?.schema;
  const answer = make("div", { role: "status" });
  form.append(
    ...parameters.map(fieldOf),
    ...(body === undefined ? [] : [bodyField(body)]),
    make("button", {}, "Send"),
  );
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    void send(method, path, parameters, new FormData(form), answer);
  });
  const replies = Object.entries(responses).filter(([status]) => status !== "default");
  const element = make(
    "details",
    { id: operationId },
    make("summary", {}, make("strong", {}, method), ` ${path}`),
    make("p", {}, ...marked(summary)),
    make("p", { class: "soft" }, `Role: ${role}.`),
    form,
    answer,
    make(
      "dl",
      { class: "replies" },
      ...replies.map(([status, { description }]) =>
        make("div", {}, make("dt", {}, status), make("dd", {}, ...marked(description))),
      ),
    ),
  );
  const words = `${method} ${path} ${operationId} ${summary}`.toLowerCase();
  return { words, element: make("section", {}, element) };
}

function fieldOf({ name, required, description = "", schema }: Parameter): HTMLElement {
  if (schema.enum === undefined) {
    return textField(name, description, required, String(schema.default ?? ""));
  }
  const options = schema.enum.map((each) => make("option", {}, each));
  const select = make("select", { name }, ...options) as HTMLSelectElement;
  select.value = String(schema.default ?? schema.enum[0]);
  return make(
    "label",
    {},
    `${name} `,
    select,
    make("span", { class: "soft" }, ...marked(description)),
  );
}

function textField(name: string, doc: string, required = false, hint = ""): HTMLElement {
  const input = make("input", { name, placeholder: hint, autocomplete: "off" }) as HTMLInputElement;
  input.required = required;
  return make("label", {}, `${name} `, input, make("span", { class: "soft" }, ...marked(doc)));
}

/** Text with code between backticks. */
function marked(text: string): readonly Child[] {
  return text.split("`").map((part, i) => (i % 2 === 1 ? make("code", {}, part) : part));
}

/** JSON with all keys, to be filled in. */
function bodyField(schema: Schema): HTMLElement {
  const text = JSON.stringify(sampleOf(schema), null, 2);
  const area = make("textarea", {
    name: "body",
    rows: text.split("\n").length,
    spellcheck: "false",
  });
  area.textContent = text;
  const docs = Object.entries(schema.properties ?? {}).map(([key, { description = "" }]) =>
    make("li", {}, make("code", {}, key), " ", ...marked(description)),
  );
  return make("label", {}, "Body ", area, make("ul", { class: "soft" }, ...docs));
}

function sampleOf({ type, properties = {}, items, default: given }: Schema): unknown {
  if (given !== undefined) return given;
  if (type === "array") return [sampleOf(items!)];
  if (type === "integer" || type === "number") return 0;
  if (type !== "object") return "";
  return Object.fromEntries(Object.entries(properties).map(([key, one]) => [key, sampleOf(one)]));
}

async function send(
  method: string,
  path: string,
  parameters: readonly Parameter[],
  form: FormData,
  place: HTMLElement,
): Promise<void> {
  const given = (name: string): string => String(form.get(name) ?? "");
  const query = new URLSearchParams();
  const headers = new Headers(form.has("body") ? { "content-type": JSON_MEDIA } : {});
  let target = path;
  for (const { name, in: where } of parameters) {
    const value = given(name);
    if (where === "path") target = target.replace(`{${name}}`, encodeURIComponent(value));
    else if (value === "") continue;
    else if (where === "header") headers.set(name, value);
    else query.set(name, value);
  }
  const url = query.size === 0 ? target : `${target}?${query}`;
  const body = form.has("body") ? { body: given("body") } : {};
  show(place, make("p", {}, "Waiting for the reply"));
  try {
    const reply = await fetch(urlOf(url), { method, headers, ...body });
    const text = await reply.text();
    const told = ["etag", "link"].flatMap((name) => {
      const value = reply.headers.get(name);
      return value === null ? [] : [make("p", {}, `${name}: ${value}`)];
    });
    const kind = reply.ok ? "good" : "bad";
    const head = make("p", { class: kind }, `${reply.status} ${reply.statusText}`);
    show(
      place,
      make("p", {}, make("code", {}, `${method} ${url}`)),
      head,
      ...told,
      make("pre", {}, text),
    );
  } catch (error) {
    show(place, make("p", { class: "bad" }, `No reply: ${(error as Error).message}`));
  }
}

start().catch((error: Error) => {
  show(byId("operations"), `The description cannot be read: ${error.message}`);
});
