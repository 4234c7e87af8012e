import type { Actor } from '../../broker/audit/audit-trail.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { type JsonObject, type JsonValue, jsonText } from '../../broker/policies/json-value.ts';
import type { Parameter } from '../../broker/policies/parameter-records.ts';
import type { Result } from '../../broker/port/broker.ts';
import { invalid, noSuch } from '../../broker/port/broker-error.ts';
import type { Identity } from '../../broker/port/identity.ts';
import { failed } from '../../lib/result.ts';
import type { Consent, NameInVhost } from '../../service-definitions/consent/consent.ts';
import type { AmqpAddress } from '../../service-definitions/shovel/amqp-address.ts';

/** The user who sets or resumes an `AgreedWork`. */
export interface Setter {
  readonly isAdministrator: boolean;
  readonly identity?: Identity;
}

/** An administrator, whose permissions in virtual hosts are not checked. */
export const ADMINISTRATOR: Setter = { isAdministrator: true };

export interface AgreedWorkDependencies {
  readonly gateway: Pick<ClusterGateway, 'parameters' | 'changeParameter'>;
  readonly nowMs: () => number;
  /** The users that can log in only from the node's own machine. */
  readonly loopbackUsers: readonly string[];
  /** The operator whom the audit trail names for changes. */
  readonly by?: Actor | undefined;
}

export const STAYS_PAUSED = 'it stays paused until an operator resumes it';

const DONE: Result<void> = { ok: true, value: undefined };

/** Work that parameters of one component define. It runs only with an operator's consent. */
export abstract class AgreedWork {
  /** The component, which also names the work in messages. */
  readonly component: string;
  readonly #consent: Consent;
  readonly #work: AgreedWorkDependencies;

  constructor(component: string, consent: Consent, deps: AgreedWorkDependencies) {
    this.component = component;
    this.#consent = consent;
    this.#work = deps;
  }

  /** Returns an error if the setter may not start this work. */
  abstract refusalOf(parameter: Parameter, setter: Setter): Result<never> | undefined;

  /** Returns why the work of a valid definition would reach nothing now. */
  protected obstacleOf(_parameter: Parameter): string | undefined {
    return undefined;
  }

  /** Returns why `set` would refuse the definition. Stored work may keep its obstacle, so it can still be changed, and set again. */
  protected refusalToSet(parameter: Parameter, setter: Setter, isPaused: boolean): Result<never> | undefined {
    const refused = this.refusalOf(parameter, setter);
    if (refused !== undefined || isPaused) return refused;
    const obstacle = this.obstacleOf(parameter);
    const stored = this.#work.gateway.parameters.get(parameter);
    return obstacle === undefined || obstacle === (stored && this.obstacleOf(stored)) ? undefined : invalid(obstacle);
  }

  /** A node is a local client of itself, and any host name can lead to it. So such a URI would lend a local user to a remote policymaker. */
  protected refusalOfLogins(addresses: readonly AmqpAddress[]): Result<never> | undefined {
    const user = this.#work.loopbackUsers.find(name => addresses.some(({ login }) => login?.user === name));
    if (user === undefined) return undefined;
    const text = `only an administrator may use a URI with the local user '${user}': name another user in it`;
    return failed({ code: 'access-refused', text });
  }

  /** Called with the former definition when it has been replaced or deleted. */
  async replaced(_before: Parameter | undefined): Promise<Result<void>> {
    return DONE;
  }

  /**
   * Defines the work or changes its definition, and starts it unless `isPaused`. Applications repeat that at each start, so unchanged work
   * keeps its pause.
   */
  async set({ vhost, name }: NameInVhost, value: JsonValue, setter: Setter, isPaused = false): Promise<Result<void>> {
    const parameter = { vhost, component: this.component, name, value: jsonText(value) };
    const refused = this.refusalToSet(parameter, setter, isPaused);
    if (refused !== undefined) return refused;
    const before = this.find({ vhost, name });
    if (before?.value === parameter.value && this.isPausedByOperator({ vhost, name })) return DONE;
    const fields = this.consentFields({ vhost, name });
    const set = await this.#change(parameter);
    const agreed = set.ok
      ? await this.#change(isPaused ? this.#consent.pausing(parameter, fields) : this.consentTo(parameter, fields))
      : set;
    return agreed.ok ? this.replaced(before) : agreed;
  }

  /** Changes the definition like `set`, but paused work stays paused. */
  async redefine(place: NameInVhost, value: JsonValue, setter: Setter): Promise<Result<void>> {
    const before = this.find(place);
    if (before !== undefined && this.isAgreed(before)) return this.set(place, value, setter);
    const parameter = { ...place, component: this.component, value: jsonText(value) };
    return this.refusalOf(parameter, setter) ?? this.#change(parameter);
  }

  /** Starts paused work, and restarts running work. */
  async resume(place: NameInVhost, setter: Setter): Promise<Result<void>> {
    const parameter = this.find(place);
    if (parameter === undefined) return this.#notThere(place);
    const refused = this.refusalOf(parameter, setter);
    if (refused !== undefined) return refused;
    const agreed = await this.#change(this.consentTo(parameter, this.consentFields(place)));
    if (agreed.ok) this.#note('parameter.resumed', place);
    return agreed;
  }

  async pause(place: NameInVhost): Promise<Result<void>> {
    const parameter = this.find(place);
    if (parameter === undefined) return this.#notThere(place);
    const hasNeverRun = this.#work.gateway.parameters.get(this.#consent.key(place)) === undefined;
    if (hasNeverRun && this.#consent.worksWhilePaused(parameter)) return DONE;
    const wasAgreed = this.isAgreed(parameter);
    const paused = await this.#change(this.#consent.pausing(parameter, this.consentFields(place)));
    if (paused.ok && wasAgreed) this.#note('parameter.paused', place);
    return paused;
  }

  /** Whether the work has a consent to its current definition. */
  isAgreed(parameter: Parameter): boolean {
    return this.#consent.of(parameter, this.#work.gateway.parameters) !== undefined;
  }

  /** Imported work does not run, either, but `set` starts it. */
  isPausedByOperator(place: NameInVhost): boolean {
    return this.find(place) !== undefined && this.#consent.hasPauseMark(place, this.#work.gateway.parameters);
  }

  #note(event: 'parameter.paused' | 'parameter.resumed', { vhost, name: object }: NameInVhost): void {
    this.#work.by?.did({ event, vhost, component: this.component, object });
  }

  async delete(place: NameInVhost): Promise<Result<void>> {
    const before = this.find(place);
    if (before === undefined) return this.#notThere(place);
    // The definition goes first: work that stops while it is still defined does not clean up.
    for (const key of [{ component: this.component, ...place }, this.#consent.key(place)]) {
      if (this.#work.gateway.parameters.get(key) === undefined) continue;
      const cleared = await this.#work.gateway.changeParameter({ kind: 'clear-parameter', ...key });
      if (!cleared.ok) return cleared;
    }
    return this.replaced(before);
  }

  find(place: NameInVhost): Parameter | undefined {
    return this.#work.gateway.parameters.get({ component: this.component, ...place });
  }

  /** All definitions, ordered by vhost and name. */
  protected defined(): readonly (Parameter & NameInVhost)[] {
    const parameters = this.#work.gateway.parameters.list();
    return parameters.filter(
      (parameter): parameter is Parameter & NameInVhost =>
        parameter.component === this.component && parameter.vhost !== undefined,
    );
  }

  /** Further fields of the next consent or pause. Called before the definition changes. */
  protected consentFields(_key: NameInVhost): JsonObject {
    return {};
  }

  protected consentTo(parameter: Parameter, fields: JsonObject = {}): Parameter {
    return this.#consent.to(parameter, this.#work.nowMs(), fields);
  }

  #change(parameter: Parameter): Promise<Result<void>> {
    return this.#work.gateway.changeParameter({ kind: 'set-parameter', ...parameter });
  }

  #notThere(place: NameInVhost): Result<never> {
    return failed(noSuch(this.component, place));
  }
}
