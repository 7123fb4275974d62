// loyal-etcd-go-load runs the reads and writes of `loyal bench` against an etcd node on 127.0.0.1, through etcd's
// official Go client. Its options and its JSON report are a subset of those of loyal-etcd-load.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"sort"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"
)

const (
	keyBytes       = 64
	storingCallers = 256 // as in `loyal bench`
	patience       = time.Minute
)

var (
	port       = flag.Int("ports", 0, "client port of the etcd node (required)")
	callers    = flag.Int("clients", 64, "number of concurrent callers")
	identities = flag.Int("identities", 1, "number of clients that the callers share, each with one connection")
	mix        = flag.String("mix", "write", "write or read")
	seconds    = flag.Float64("seconds", 10, "duration of the measurement")
	warmUp     = flag.Float64("warm-up", 0, "run the load for this many seconds before measuring")
	keys       = flag.Int("keys", 10000, "number of distinct keys")
	valueBytes = flag.Int("value-bytes", 256, "size of each value")
	prefix     = flag.String("prefix", "", "reuse the keys that an earlier run stored under this prefix")
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func key(index int) string {
	return fmt.Sprintf("%s%0*d", *prefix, keyBytes-len(*prefix), index)
}

// inParallel runs count callers, and waits for them.
func inParallel(count int, caller func(number int)) {
	var group sync.WaitGroup
	group.Add(count)
	for i := 0; i < count; i++ {
		go func(number int) {
			defer group.Done()
			caller(number)
		}(i)
	}
	group.Wait()
}

// connect returns a client whose connection has served a request.
func connect() *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{fmt.Sprintf("127.0.0.1:%d", *port)}})
	must(err)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	_, err = client.Get(ctx, "none")
	must(err)
	return client
}

// operate sets no deadline, which would cost etcd a timer per request.
func operate(client *clientv3.Client, read bool, index int, value string) error {
	if !read {
		_, err := client.Put(context.Background(), key(index), value)
		return err
	}
	response, err := client.Get(context.Background(), key(index))
	if err == nil && len(response.Kvs) != 1 {
		return errors.New("a key was not found; omit --prefix to store the keys first")
	}
	return err
}

func measure(clients []*clientv3.Client, value string) map[string]any {
	var clock unix.Timespec
	must(unix.ClockGettime(unix.CLOCK_MONOTONIC, &clock))
	begin := time.Now().Add(time.Duration(*warmUp * 1e9))
	end := begin.Add(time.Duration(*seconds * 1e9))
	time.AfterFunc(time.Until(end)+patience, func() { log.Fatal("etcd stopped responding; check its log") })

	var mutex sync.Mutex
	var latenciesMs []float64
	failures, lastError := 0, errors.New("the run was too short")
	inParallel(*callers, func(number int) {
		for called := time.Now(); called.Before(end); called = time.Now() {
			err := operate(clients[number%len(clients)], *mix == "read", rand.Intn(*keys), value)
			now := time.Now()
			mutex.Lock()
			if err != nil {
				failures, lastError = failures+1, err
			} else if now.After(begin) {
				latenciesMs = append(latenciesMs, now.Sub(called).Seconds()*1e3)
			}
			mutex.Unlock()
		}
	})
	took, count := time.Since(begin).Seconds(), len(latenciesMs)
	if count == 0 {
		log.Fatal("no operation succeeded: ", lastError)
	}
	sort.Float64s(latenciesMs)
	return map[string]any{
		"ops": count, "errors": failures, "seconds": took, "ops_per_s": float64(count) / took,
		"p50_ms": latenciesMs[(count-1)/2], "p99_ms": latenciesMs[(count*99-1)/100],
		"prefix": *prefix, "begin_ns": clock.Nano() + int64(*warmUp*1e9),
	}
}

func main() {
	log.SetFlags(0)
	log.SetPrefix("loyal-etcd-go-load: ")
	flag.Parse()
	if *port < 1 || *callers < 1 || *identities < 1 || *keys < 1 || *valueBytes < 1 {
		log.Fatal("--ports, --clients, --identities, --keys and --value-bytes must be positive")
	}
	if *mix != "read" && *mix != "write" {
		log.Fatal("--mix must be read or write; loyal-etcd-load runs the other mixes")
	}
	clients := make([]*clientv3.Client, *identities)
	for i := range clients {
		clients[i] = connect()
	}
	value := strings.Repeat("v", *valueBytes)
	if *prefix == "" {
		*prefix = fmt.Sprintf("bench/%08x/", uint32(time.Now().UnixNano()))
		if *mix == "read" {
			inParallel(storingCallers, func(number int) {
				for index := number; index < *keys; index += storingCallers {
					must(operate(clients[0], false, index, value))
				}
			})
		}
	}
	must(json.NewEncoder(os.Stdout).Encode(measure(clients, value)))
}
