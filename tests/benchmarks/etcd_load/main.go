// Sends puts with Poisson arrivals through etcd's own client, and prints their p99 in milliseconds.
//
//	etcd_load ENDPOINT RATE WARMUP_SECONDS MEASURED_SECONDS
//
// The workload is that of open_load.toml. Latency counts from the intended time, and a put that
// fails is infinitely slow.
package main

import (
	"context"
	"fmt"
	"log"
	"math"
	"math/rand"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

func argument(position int) float64 {
	number, err := strconv.ParseFloat(os.Args[position], 64)
	if err != nil {
		log.Fatal(err)
	}
	return number
}

func main() {
	rate, warmup, measured := argument(2), argument(3), argument(4)
	client, err := clientv3.New(clientv3.Config{Endpoints: os.Args[1:2], Logger: zap.NewNop()})
	if err != nil {
		log.Fatal(err)
	}
	value := strings.Repeat("v", 64)
	put := func(key string, due time.Time) float64 {
		ctx, cancel := context.WithDeadline(context.Background(), due.Add(time.Second))
		defer cancel()
		if _, err := client.Put(ctx, key, value); err != nil {
			return math.Inf(1)
		}
		return time.Since(due).Seconds() * 1000
	}
	put("connect", time.Now())

	random, start := rand.New(rand.NewSource(1)), time.Now()
	latencies := make([]float64, int(rate*(warmup+measured)))
	var pending sync.WaitGroup
	offset := 0.0
	for number := range latencies {
		offset += random.ExpFloat64() / rate
		due := start.Add(time.Duration(offset * float64(time.Second)))
		key := fmt.Sprintf("k%04d", random.Intn(1000))
		time.Sleep(time.Until(due))
		pending.Go(func() { latencies[number] = put(key, due) })
	}
	pending.Wait()
	latencies = latencies[int(rate*warmup):]
	slices.Sort(latencies)
	fmt.Println(latencies[len(latencies)*99/100])
}
