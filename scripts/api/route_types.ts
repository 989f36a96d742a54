/** Asks the TypeScript compiler for the types of the declared routes. */
import ts from "typescript";
import { fileURLToPath } from "node:url";

/** The part of JSON Schema that the routes need. */
export interface Schema {
  type?: string;
  enum?: unknown[];
  anyOf?: Schema[];
  items?: Schema;
  properties?: Record<string, Schema>;
  required?: string[];
  additionalProperties?: Schema;
}

export interface RouteTypes {
  readonly query: Record<string, Schema>;
  /** The query parameters without a default. */
  readonly required: string[];
  readonly body: Schema | undefined;
  readonly status: number;
  readonly format: "json" | "text" | "bytes" | "none";
  readonly answer: Schema;
}

const pathOf = (specifier: string) => fileURLToPath(import.meta.resolve(specifier));
const partsOf = (type: ts.Type) => type.isUnion() ? type.types : [type];

/** A union of objects becomes one object, so that a client can read each field directly. */
function union(all: Schema[]): Schema {
  if (all.length > 1 && all.every((one) => one.properties)) {
    const names = [...new Set(all.flatMap((one) => Object.keys(one.properties!)))].sort();
    const merged = (name: string) => union(all.flatMap((one) => one.properties![name] ?? []));
    return {
      type: "object",
      properties: Object.fromEntries(names.map((name) => [name, merged(name)])),
      required: names.filter((name) => all.every((one) => one.required!.includes(name))),
    };
  }
  const values = [...new Set(all.flatMap((one) => one.enum ?? []))].sort();
  const rest = [...new Set(all.filter((one) => !one.enum).map((one) => JSON.stringify(one)))];
  const anyOf: Schema[] = rest.sort().map((text) => JSON.parse(text));
  if (values.join() === "false,true") anyOf.push({ type: "boolean" });
  else if (values.length > 0) anyOf.push({ enum: values });
  return anyOf.length > 1 ? { anyOf } : anyOf[0] ?? {};
}

/** The schema of a value of this type after `JSON.stringify`. */
function schemaOf(checker: ts.TypeChecker, whole: ts.Type): Schema {
  const { Undefined, Never, Any, Unknown, Null, BooleanLiteral, StringLike, NumberLike } =
    ts.TypeFlags;
  const isAbsent = (type: ts.Type) => (type.flags & (Undefined | Never)) !== 0;
  return union(
    partsOf(whole).filter((type) => !isAbsent(type)).map((type): Schema => {
      if (type.flags & (Any | Unknown)) return {};
      if (type.flags & Null) return { type: "null" };
      if (type.flags & BooleanLiteral) return { enum: [checker.typeToString(type) === "true"] };
      if (type.isLiteral()) return { enum: [type.value] };
      if (type.flags & StringLike) return { type: "string" };
      if (type.flags & NumberLike) return { type: "number" };
      if (checker.isArrayLikeType(type)) {
        return { type: "array", items: schemaOf(checker, type.getNumberIndexType()!) };
      }
      const values = type.getStringIndexType();
      if (values) {
        return { type: "object", additionalProperties: schemaOf(checker, values) };
      }
      const fields = type.getProperties().map((one) =>
        [one.name, checker.getTypeOfSymbol(one)] as const
      )
        .filter(([, field]) => !partsOf(field).every(isAbsent)).sort(([a], [b]) => a < b ? -1 : 1);
      return {
        type: "object",
        properties: Object.fromEntries(
          fields.map(([name, field]) => [name, schemaOf(checker, field)]),
        ),
        required: fields.filter(([, field]) => !partsOf(field).some(isAbsent)).map(([name]) =>
          name
        ),
      };
    }),
  );
}

/** All values of a string literal, or of a template whose parts are unions of literals. */
function textsOf(checker: ts.TypeChecker, node: ts.Node): string[] {
  if (!ts.isTemplateExpression(node)) return [(node as ts.StringLiteral).text];
  return node.templateSpans.reduce((starts, { expression, literal }) => {
    const words = partsOf(checker.getTypeAtLocation(expression)) as ts.StringLiteralType[];
    return starts.flatMap((start) => words.map(({ value }) => start + value + literal.text));
  }, [node.head.text]);
}

function callsOf(name: string, files: readonly ts.SourceFile[]): ts.CallExpression[] {
  const calls: ts.CallExpression[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isCallExpression(node) && node.expression.getText() === name) calls.push(node);
    ts.forEachChild(node, visit);
  };
  files.filter(({ text }) => text.includes(`${name}(`)).forEach(visit);
  return calls;
}

/** The types of each route, by method and path. */
export function routeTypes(): Map<string, RouteTypes> {
  const roots = ["api/routes/fleet_routes", "wiring/features", "wiring/node_answers"];
  const program = ts.createProgram(roots.map((root) => pathOf(`../../src/${root}.ts`)), {
    strict: true,
    exactOptionalPropertyTypes: true,
    noUncheckedIndexedAccess: true,
    target: ts.ScriptTarget.ESNext,
    module: ts.ModuleKind.Preserve,
    paths: {
      "@/*": [`${pathOf("@/")}*`],
      hono: [pathOf("hono").replace(/index\.js$/, "types/index.d.ts")],
      valibot: [pathOf("valibot").replace(/\.mjs$/, ".d.mts")],
    },
  });
  const checker = program.getTypeChecker();
  const files = program.getSourceFiles().filter((file) => !file.isDeclarationFile);
  const argument = (call: ts.CallExpression, at: number) =>
    checker.getTypeAtLocation(call.arguments[at]!);
  const result = (type: ts.Type) =>
    checker.getAwaitedType(type.getCallSignatures()[0]!.getReturnType())!;
  const field = (type: ts.Type | undefined, name: string) => {
    const symbol = type?.getNonNullableType().getProperty(name);
    return symbol && checker.getTypeOfSymbol(symbol);
  };
  const nodeCalls = callsOf("serveCalls", files)
    .find((call) => call.arguments[0]!.getText() === "MACHINE_CALLS")!;

  function answerOf(
    request: string,
    response: ts.Type,
  ): Omit<RouteTypes, "query" | "required" | "body"> {
    // These routes pass on the answer of the node call with the same name.
    const [, what] = /\/fleet\/(?:self|nodes\/:id)\/(\w+)$/.exec(request) ?? [];
    const handler = what && field(argument(nodeCalls, 1), what);
    if (handler) {
      return { status: 200, format: "json", answer: schemaOf(checker, result(handler)) };
    }
    const data = field(response, "_data");
    if (!data) {
      throw new Error(`${request} has no typed answer: return c.json(), c.body() or read()`);
    }
    const code = field(response, "_status")!;
    const status = code.isNumberLiteral() ? code.value : 200;
    if (checker.typeToString(field(response, "_format")!) === '"json"') {
      return { status, format: "json", answer: schemaOf(checker, data) };
    }
    const format = data.flags & ts.TypeFlags.Null
      ? "none"
      : data.flags & ts.TypeFlags.StringLike
      ? "text"
      : "bytes";
    return { status, format, answer: format === "text" ? { type: "string" } : {} };
  }

  const found = new Map<string, RouteTypes>();
  for (const call of callsOf("route", files)) {
    if (!call.arguments[0]?.getText().includes(" /fleet/")) continue;
    const declared = argument(call, 2);
    const body = ["body", "0", "~types", "output"].reduce<ts.Type | undefined>(field, declared);
    const required: string[] = [];
    const query = Object.fromEntries(
      (field(declared, "query")?.getProperties() ?? []).map((one) => {
        const parsed = result(checker.getTypeOfSymbol(one));
        if (parsed.flags & ts.TypeFlags.Number) required.push(one.name);
        // Objects, such as filters, are sent as JSON text.
        return [
          one.name,
          parsed.flags & ts.TypeFlags.Object ? { type: "string" } : schemaOf(checker, parsed),
        ];
      }),
    );
    for (const value of textsOf(checker, call.arguments[0])) {
      found.set(value, {
        query,
        required,
        body: body && schemaOf(checker, body),
        ...answerOf(value, result(field(declared, "serve")!)),
      });
    }
  }
  return found;
}
