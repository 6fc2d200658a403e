// Calls to the origin that served the page: a node, or the process of "quorate demo".

// A node waits up to 3 s for silent peers, and the demo may have to try a second node.
const timeoutMS = 8000;

export const token = {
  get: () => sessionStorage.getItem("token"),
  set: (secret) => sessionStorage.setItem("token", secret),
  clear: () => sessionStorage.removeItem("token"),
};

// origin is what the responses have shown about who answers.
export const origin = { node: "", demo: false };

// Problem is a failed call. Its status is 0 if there was no answer.
export class Problem extends Error {
  constructor(status, detail) {
    super(detail);
    this.status = status;
  }

  get refused() {
    return this.status === 401 || this.status === 403;
  }
}

// call returns the JSON response to a GET, or to a POST if there is a body. It throws only Problems.
export async function call(path, query = {}, body = undefined) {
  const url = new URL(path, location.origin);
  for (const [name, value] of Object.entries(query)) if (value) url.searchParams.set(name, value);
  const headers = token.get() ? { Authorization: `Bearer ${token.get()}` } : {};
  const post = body && { method: "POST", body: JSON.stringify(body), headers: { ...headers, "Content-Type": "application/json" } };
  let response, answer;
  try {
    response = await fetch(url, { headers, cache: "no-store", signal: AbortSignal.timeout(timeoutMS), ...post });
    answer = await response.json();
  } catch (error) {
    if (response?.ok === false) throw new Problem(response.status, `the response has status ${response.status}`);
    throw new Problem(0, error.name === "TimeoutError" ? `no answer within ${timeoutMS / 1000} s` : "the connection failed");
  }
  origin.demo = response.headers.has("Quorate-Demo");
  if (!response.ok) throw new Problem(response.status, answer.detail);
  if (path === "/v1/overview") origin.node = response.headers.get("Quorate-Served-By");
  return answer;
}
