// A client that knows nothing of leaders: it spreads its calls over all nodes.
//
// Usage: client TOKEN ADDRESS...
// For each line on standard input it writes and reads 30 keys, and prints how many nodes it reached.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"

	pb "replication/v1"
)

// gRPC's own load balancing and retries. A retry has the same write id.
const serviceConfig = `{
	"loadBalancingConfig": [{"round_robin": {}}],
	"methodConfig": [{"name": [{}], "retryPolicy": {
		"maxAttempts": 5, "initialBackoff": "0.1s", "maxBackoff": "1s", "backoffMultiplier": 2,
		"retryableStatusCodes": ["UNAVAILABLE"]}}]}`

func main() {
	var state resolver.State
	for _, address := range os.Args[2:] {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: address})
	}
	nodes := manual.NewBuilderWithScheme("nodes")
	nodes.InitialState(state)
	connection, err := grpc.NewClient("nodes:///cluster", grpc.WithResolvers(nodes),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultServiceConfig(serviceConfig))
	if err != nil {
		log.Fatal(err)
	}
	store := pb.NewStorageServiceClient(connection)
	authorized := metadata.AppendToOutgoingContext(
		context.Background(), "authorization", "Bearer "+os.Args[1])

	sequence := uint64(0)
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		reached := map[string]bool{}
		for range 30 {
			sequence++
			key := fmt.Sprint("key", sequence)
			ctx, cancel := context.WithTimeout(authorized, 20*time.Second)
			id := &pb.WriteId{ClientId: "go", Sequence: sequence}
			var writer, reader peer.Peer
			put := &pb.PutRequest{Key: key, Value: []byte(key), WriteId: id}
			if _, err := store.Put(ctx, put, grpc.Peer(&writer)); err != nil {
				log.Fatal(err)
			}
			found, err := store.Get(ctx, &pb.GetRequest{Key: key}, grpc.Peer(&reader))
			if err != nil || len(found.Versions) != 1 || string(found.Versions[0].Value) != key {
				log.Fatal(key, found, err)
			}
			reached[writer.Addr.String()], reached[reader.Addr.String()] = true, true
			cancel()
		}
		fmt.Println(len(reached))
	}
}
