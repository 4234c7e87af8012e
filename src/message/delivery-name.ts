/** The names by which a client finds its own delivery in the state of a job. Each is unique in the cluster. */

export const consumerNameOf = (
  start: { readonly node: number; readonly incarnation: number },
  consumer: number,
): string => `${start.node}.${start.incarnation}.${consumer}`;

export const deliveryNameOf = (consumerName: string, number: number): string => `${consumerName}/${number}`;
