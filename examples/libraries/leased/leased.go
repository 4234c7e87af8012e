// A worker whose running jobs outlast its connection and its node: see docs/use/long-jobs.md.
// It works on the queue of docs/use/connect.md; `work` is your function that does a job.

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os/signal"
	"sync"
	"syscall"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

var nodes = []string{
	"amqp://shop:secret@10.0.0.1:5672/",
	"amqp://shop:secret@10.0.0.2:5672/",
	"amqp://shop:secret@10.0.0.3:5672/",
}

const concurrency = 10

// A new connection gets a full prefetch, although the jobs of the last one still run.
var slots = make(chan struct{}, concurrency)

type delivery struct {
	Receipt string `json:"receipt"`
	Outcome string `json:"outcome,omitempty"`
	Reason  string `json:"reason,omitempty"`
}

// The deliveries of one connection.
type lease struct {
	sync.Mutex
	running map[string]bool
	settled []delivery
	isLost  bool
}

// Returns false if the job must not begin, because a renewal may have requeued it.
func (l *lease) begin(receipt string) bool {
	l.Lock()
	defer l.Unlock()
	if receipt != "" && !l.isLost {
		l.running[receipt] = true
	}
	return !l.isLost
}

// Nothing confirms an acknowledgement, so the latest outcomes are kept for the renewals.
func (l *lease) end(one delivery) {
	l.Lock()
	defer l.Unlock()
	if l.running[one.Receipt] {
		delete(l.running, one.Receipt)
		l.settled = append(l.settled, one)
	}
	if len(l.settled) > 1000 && !l.isLost {
		l.settled = l.settled[1:]
	}
}

func (l *lease) deliveries() []delivery {
	l.Lock()
	defer l.Unlock()
	l.isLost = true
	all := append([]delivery{}, l.settled...)
	for receipt := range l.running {
		all = append(all, delivery{Receipt: receipt})
	}
	return all
}

type answer struct {
	Leased []struct {
		TimeoutMs int64 `json:"timeout_ms"`
	}
}

// A frozen node closes no socket, so heartbeats must reveal it before the lease expires.
func dial(node int) (*amqp.Connection, error) {
	config := amqp.Config{Heartbeat: 5 * time.Second, Dial: amqp.DefaultDial(3 * time.Second)}
	return amqp.DialConfig(nodes[node%len(nodes)], config)
}

// Sends one renewal, over a connection of its own.
func request(node int, deliveries []delivery) (got answer, err error) {
	body, err := json.Marshal(map[string][]delivery{"deliveries": deliveries})
	if err != nil {
		return got, err
	}
	connection, err := dial(node)
	if err != nil {
		return got, err
	}
	defer time.AfterFunc(4*time.Second, func() { connection.CloseDeadline(time.Now()) }).Stop()
	defer connection.Close()
	channel, err := connection.Channel()
	if err != nil {
		return got, err
	}
	replies, err := channel.Consume("amq.rabbitmq.reply-to", "", true, false, false, false, nil)
	if err != nil {
		return got, err
	}
	renewal := amqp.Publishing{ReplyTo: "amq.rabbitmq.reply-to", Body: body}
	if err := channel.Publish("", "amq.lease", false, false, renewal); err != nil {
		return got, err
	}
	reply, isOpen := <-replies
	if !isOpen {
		return got, errors.New("the node has not answered")
	}
	if fmt.Sprint(reply.Headers["status"]) != "200" {
		return got, errors.New(string(reply.Body))
	}
	err = json.Unmarshal(reply.Body, &got)
	return got, err
}

// Runs when the connection has ended, until no job is leased, or no node has answered for ten minutes.
func (l *lease) renew(node int) {
	lost := time.Now()
	for answered := lost; time.Since(answered) < 10*time.Minute; time.Sleep(time.Second) {
		got, err := request(node, l.deliveries())
		if err != nil {
			log.Print("the lease is not renewed: ", err)
			node++
			continue
		}
		answered = time.Now()
		if len(got.Leased) == 0 {
			return
		}
		if limit := got.Leased[0].TimeoutMs; limit > 0 && time.Since(lost).Milliseconds() > limit {
			log.Print("a job hangs, so its lease expires")
			return
		}
	}
}

// A failed write needs no handling here: the connection has ended, and a renewal reports the outcome.
func run(channel *amqp.Channel, job amqp.Delivery, receipt string, held *lease) {
	if err := work(job.Body); err != nil {
		held.end(delivery{receipt, "requeue", err.Error()})
		channel.Publish("", fmt.Sprint("amq.reason.", job.DeliveryTag), false, false, amqp.Publishing{Body: []byte(err.Error())})
		job.Reject(true)
		return
	}
	held.end(delivery{Receipt: receipt, Outcome: "ack"})
	job.Ack(false)
}

// Takes jobs from one node, until the connection ends or the worker is stopped.
func serve(stopped context.Context, node int, all *sync.WaitGroup) error {
	connection, err := dial(node)
	if err != nil {
		return err
	}
	defer connection.Close()
	held, closed := &lease{running: map[string]bool{}}, connection.NotifyClose(make(chan *amqp.Error, 1))
	all.Go(func() { <-closed; held.renew(node + 1) })

	channel, err := connection.Channel()
	if err != nil {
		return err
	}
	if err := channel.Qos(concurrency, 0, false); err != nil {
		return err
	}
	jobs, err := channel.Consume("jobs", "", false, false, false, false, amqp.Table{"x-lease": true})
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	for {
		select {
		case <-stopped.Done():
			running.Wait()
			return nil
		case job, isOpen := <-jobs:
			if !isOpen {
				return errors.New("the connection is lost")
			}
			receipt, _ := job.Headers["x-receipt"].(string)
			running.Add(1)
			all.Go(func() {
				slots <- struct{}{}
				if stopped.Err() == nil && held.begin(receipt) {
					run(channel, job, receipt, held)
				}
				<-slots
				running.Done()
			})
		}
	}
}

func main() {
	stopped, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	var all sync.WaitGroup
	for node := 0; stopped.Err() == nil; node = (node + 1) % len(nodes) {
		if err := serve(stopped, node, &all); err != nil {
			log.Print(err)
			time.Sleep(200 * time.Millisecond)
		}
	}
	all.Wait()
}
